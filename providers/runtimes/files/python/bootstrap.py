"""Starts AWS's runtime interface client with the module search path that Lambda has."""

import os
import site
import sys

import awslambdaric.__main__ as client


def main():
    version = f"python{sys.version_info.major}.{sys.version_info.minor}"
    layers = [f"/opt/python/lib/{version}/site-packages", "/opt/python"]
    first = [os.environ["LAMBDA_TASK_ROOT"], *layers]
    sys.path[:1] = first
    if "/var/runtime" not in sys.path:  # the function has its own PYTHONPATH
        sys.path.append("/var/runtime")
    for directory in filter(os.path.isdir, first):
        site.addsitedir(directory)  # reads .pth files
    client.main([sys.argv[0], os.environ["_HANDLER"]])


if __name__ == "__main__":
    main()
