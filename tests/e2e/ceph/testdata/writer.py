# Writes to all placement groups until its input is closed, and then prints the longest write in seconds.
import select
import sys
import time

import rados

with rados.Rados(conffile=sys.argv[1]) as cluster, cluster.open_ioctx("spinifex") as pool:
    print("connected", flush=True)
    longest = 0.0
    count = 0
    while not select.select([sys.stdin], [], [], 0.1)[0]:
        count += 1
        began = time.monotonic()
        pool.write_full(f"writer.{count % 64}", b"x")
        longest = max(longest, time.monotonic() - began)
    print(longest)
