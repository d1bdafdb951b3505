# limit.sh CHANGES COMMAND...: runs a command with NET_ADMIN, NET_RAW and these changes.
changes=$1
shift
exec setpriv --bounding-set "-all,+net_admin,+net_raw,$changes" --no-new-privs "$@"
