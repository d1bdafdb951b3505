# Prints each key and each enumerated value of a JSON Schema.
.definitions as $defs | def keys_of($at; $seen): objects |
  (."$ref" // empty | ltrimstr("#/definitions/") | select(IN($seen[]) | not) as $n | $defs[$n] | keys_of($at; $seen + [$n])),
  (.properties // {} | to_entries[] | .key as $k | "key \($at).\($k)", (.value | keys_of("\($at).\($k)"; $seen))),
  "value \(.enum[]?) of \($at)", (.items, .anyOf[]?, .allOf[]?, .patternProperties[]? | keys_of($at; $seen));
keys_of(""; [])
