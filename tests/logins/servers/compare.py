import os
import socket


def compare(password: str) -> bool:
    """Asks the test's password check."""
    with socket.create_connection(("127.0.0.1", int(os.environ["PASSWORDS_PORT"]))) as service:
        service.sendall(f"{password}\n".encode())
        return service.recv(1) == b"y"
