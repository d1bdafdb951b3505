# Prints each operation, role, parameter and field of an OpenAPI document.
def fields($at):
  (.properties // {} | to_entries[] | .key as $k | "\($at).\($k)", (.value | fields("\($at).\($k)"))),
  (.items, .additionalProperties, .anyOf[]? | objects | fields($at));

(.paths | to_entries[] | .key as $p | .value | to_entries[] | "\(.key | ascii_upcase) \($p)" as $r | .value |
  "operation \(.operationId) at \($r)", "role \(."x-roles"[]?) for \($r)", "parameter \(.parameters[]?.name) of \($r)"),
(.components.schemas | to_entries[] | .key as $n | .value | "field " + fields($n))
