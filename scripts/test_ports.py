"""No two tests get the same port, and the reservations fit a low limit of file descriptors."""

import socket
import subprocess
import sys
import unittest
from pathlib import Path

import ports


def output_of(program: str) -> str:
    """Runs a program in another process, and returns its output with any warnings."""
    command = [sys.executable, "-W", "error", "-c", f"import ports, resource\n{program}"]
    return subprocess.check_output(command, cwd=Path(__file__).parent, stderr=subprocess.STDOUT, text=True)


class Ports(unittest.TestCase):
    def test_a_server_can_bind_a_port_that_no_other_process_can_reserve(self) -> None:
        port = ports.free_port()
        self.assertEqual(output_of(f"print(ports.reserve({port}))"), "False\n")
        socket.create_server(("127.0.0.1", port)).close()

    def test_the_port_of_a_running_server_is_skipped(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as server:
            self.assertFalse(ports.reserve(server.getsockname()[1]))

    def test_a_process_gets_more_different_ports_than_it_has_descriptors(self) -> None:
        limit = "resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))"
        self.assertEqual(output_of(limit + "\nprint(len({ports.free_port() for _ in range(300)}))"), "300\n")
