"""Runs commands of the AWS CLI, each in a fork of a process that has loaded it: that is most of a command's time.

python3 awscli.py ADDRESS listens on an abstract socket. A request is one byte that carries the command's standard input,
output and error, and then a line of JSON, {"args", "env", "dir"}. The response is the exit status. Closing the
connection stops the command. The process must not make a call itself: that starts threads, and these are not in its
forks.
"""
import contextlib
import gc
import json
import os
import signal
import socket
import sys
import threading
import traceback

import awscli.clidriver
import botocore.loaders  # after awscli, whose version 2 has a copy of its own

with contextlib.suppress(ModuleNotFoundError):  # recent releases of version 2 do not have it
    import awscli.handlers  # which the first command would load

TIMEOUT = 60  # seconds that a command has, except "aws s3"

# Parsing API models is most of what remains. A fork reports each file that it parses, and later forks inherit it.
parse = botocore.loaders.JSONFileLoader().load_file
parsed = {}
reports, report = os.pipe2(os.O_NONBLOCK)


def load_file(_, path):
    if path in parsed:
        return parsed.pop(path)  # the caller may change it
    data = parse(path)
    if data is not None:
        with contextlib.suppress(BlockingIOError):
            os.write(report, os.fsencode(path) + b"\n")
    return data


def parse_reported():
    with contextlib.suppress(BlockingIOError):
        for path in os.fsdecode(os.read(reports, 1 << 20)).splitlines():
            if path not in parsed:
                parsed[path] = parse(path)


def exit_with_client(conn):
    with contextlib.suppress(OSError):
        conn.recv(1)
    os._exit(1)


def run(request):
    data = os.environ["AWS_DATA_PATH"]  # that of the CLI's own data, which it has set when it was loaded
    os.environ.clear()
    os.environ.update(request["env"], AWS_DATA_PATH=data)
    os.chdir(request["dir"])
    sys.argv = ["aws"] + request["args"]
    if "s3" not in sys.argv:
        signal.alarm(TIMEOUT)
    try:
        return awscli.clidriver.main()
    except SystemExit as e:
        return e.code
    finally:
        for stream in sys.stdout, sys.stderr:
            with contextlib.suppress(BrokenPipeError):
                stream.flush()


def serve(conn):
    _, files, _, _ = socket.recv_fds(conn, 1, 3)
    if not files:  # a check whether the server is ready
        return
    for number, file in enumerate(files):
        os.dup2(file, number)
        os.close(file)
    request = json.loads(conn.makefile().readline())
    threading.Thread(target=exit_with_client, args=[conn], daemon=True).start()
    conn.sendall(b"%d\n" % (run(request) or 0))


botocore.loaders.JSONFileLoader.load_file = load_file
signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # nobody waits for the forks
listener = socket.socket(socket.AF_UNIX)
listener.bind("\0" + sys.argv[1])
listener.listen(64)
while True:
    conn, _ = listener.accept()
    parse_reported()
    gc.freeze()  # a collection in the fork would copy every page that it visits
    if os.fork() == 0:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        listener.close()
        try:
            serve(conn)
        except Exception:
            traceback.print_exc()
        os._exit(0)
    conn.close()
