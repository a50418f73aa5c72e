"""A proxy that makes a Redis seem old, or its clock slow."""

import re
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from servers import HOST

TIME_REPLY = re.compile(rb"\*2\r\n\$10\r\n(\d{10})\r\n\$\d\r\n(\d+)\r\n")


@dataclass
class Disguise:
    """What a client has seen and done through the proxy."""

    port: int
    lag_seconds: int
    is_old: bool
    # The last reply to TIME before a request for the changes.
    reported_seconds: float = 0
    has_synchronized: threading.Event = field(default_factory=threading.Event)

    def forward(self, sender: socket.socket, receiver: socket.socket) -> None:
        with suppress(OSError):
            while data := sender.recv(1 << 16):
                if b"PSYNC" in data:
                    self.has_synchronized.set()
                if self.is_old:
                    data = re.sub(rb"redis_version:\d", b"redis_version:6", data)
                if reply := TIME_REPLY.fullmatch(data):
                    seconds = int(reply[1]) - self.lag_seconds
                    data = data.replace(reply[1], str(seconds).encode())
                    if not self.has_synchronized.is_set():
                        self.reported_seconds = seconds + int(reply[2]) / 1e6
                receiver.sendall(data)
        receiver.close()

    def serve(self, listener: socket.socket, redis: int) -> None:
        with suppress(OSError):
            while True:
                client, _ = listener.accept()
                server = socket.create_connection((HOST, redis))
                for ends in ((client, server), (server, client)):
                    threading.Thread(target=self.forward, args=ends, daemon=True).start()


@contextmanager
def disguise(redis: int, lag_seconds: int = 0, is_old: bool = False) -> Iterator[Disguise]:
    """Runs the proxy in front of a Redis' port."""
    with socket.create_server((HOST, 0)) as listener:
        proxy = Disguise(listener.getsockname()[1], lag_seconds, is_old)
        threading.Thread(target=proxy.serve, args=[listener, redis], daemon=True).start()
        yield proxy
