"""Writes a root file system with this Python and its boto3, the host's Node.js, and the applications.

Usage: pack.py ARCHIVE NODE_MODULES
"""
import glob
import importlib.util
import os
import re
import subprocess
import sys
import sysconfig
import tarfile

archive, node_modules = sys.argv[1:]
here = os.path.dirname(os.path.abspath(__file__))
stdlib = sysconfig.get_path("stdlib")
python = os.path.realpath(sys.executable)
node = subprocess.check_output(["node", "-p", "process.execPath"], text=True).strip()
unused = re.compile(
    r"/(test|site-packages|idlelib|ensurepip|lib2to3|config-3[^/]*|dist-types|dist-es)$|\.opt-\d\.pyc$"
    r"|/botocore/data/(?!s3$|s3/|[^/]*\.json)"
)

with tarfile.open(archive, "w", dereference=True) as tar:

    def keep(entry):
        entry.uid = entry.gid = 0
        return None if unused.search(entry.name) else entry

    def add(source, target=None):
        tar.add(source, target or source, filter=keep)

    libraries = set()
    for program in [python, node, *glob.glob(stdlib + "/lib-dynload/*.so")]:
        listing = subprocess.run(["ldd", program], capture_output=True, text=True).stdout
        libraries.update(map(os.path.normpath, re.findall(r"(/\S+) \(0x", listing)))
    # Debian's Node.js keeps some of its own modules in files.
    builtins = [p for name in ("acorn*", "cjs-module-lexer", "undici") for p in glob.glob("/usr/share/nodejs/" + name)]
    for path in [python, stdlib, "/etc/ld.so.cache", "/etc/ssl/certs/ca-certificates.crt", *libraries, *builtins]:
        add(path)
    for name in ("boto3", "botocore", "dateutil", "jmespath", "s3transfer", "six", "urllib3"):
        if name == "six" and not importlib.util.find_spec(name):  # only older releases of dateutil need it
            continue
        module = importlib.import_module(name)
        source = module.__path__[0] if module.__file__.endswith("__init__.py") else module.__file__
        add(source, "app/" + os.path.basename(source))
    add(node, "app/node")
    add(node_modules, "app/node_modules")
    add(here + "/app.py", "app/app.py")
    add(here + "/app.js", "app/app.js")
    link = tarfile.TarInfo("app/python")
    link.type, link.linkname = tarfile.SYMTYPE, python
    tar.addfile(link)
