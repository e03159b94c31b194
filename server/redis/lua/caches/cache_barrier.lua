-- Publishes a barrier: see caches_barrier.c. No KEYS.
--- @include "lib/notify.lua"
notify(ARGV[RK_CHANGE_CHANNEL], ARGV[RK_CHANGE_MESSAGE])
return 0
