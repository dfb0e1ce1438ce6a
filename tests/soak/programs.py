"""The processes of a soak run."""

import asyncio
import signal
import subprocess
from pathlib import Path


class Program:
    """A process that can be started again."""

    def __init__(self, role: str, folder: Path, command: list[str]) -> None:
        self.role, self.folder, self.command = role, folder, command

    async def start(self) -> None:
        """Returns when it works."""
        path = self.folder / f"{self.role}.log"
        with path.open("a") as output, (self.folder / "warnings.log").open("a") as warnings, path.open() as written:
            written.seek(output.tell())
            self.process = subprocess.Popen(self.command, cwd=self.folder, stdout=output, stderr=warnings)
            while f"{self.process.pid} check" not in written.read():
                self.expect(None)
                await asyncio.sleep(0.1)

    def expect(self, status: int | None) -> None:
        if self.process.poll() != status:
            raise RuntimeError(f"a {self.role} has ended with {self.process.returncode}; see {self.folder}")

    def send_signal(self, number: int) -> None:
        self.process.send_signal(number)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    async def end(self) -> None:
        """A worker with a call that hangs does not end, which is an error."""
        self.process.terminate()
        await asyncio.to_thread(self.process.wait, 20)
        self.expect(0)

    async def suffer(self, action: str, seconds: float) -> None:
        self.expect(None)
        if action == "pause":
            self.send_signal(signal.SIGSTOP)
            await asyncio.sleep(seconds)
            self.send_signal(signal.SIGCONT)
            return
        if action == "kill":
            self.kill()
        else:
            await self.end()
        await asyncio.sleep(seconds)
        await self.start()

    def resources(self) -> tuple[int, int, int]:
        self.expect(None)
        folder = Path(f"/proc/{self.process.pid}")
        status = dict(line.split(":", 1) for line in (folder / "status").read_text().splitlines())
        return int(status["RssAnon"].split()[0]), int(status["Threads"]), len(list((folder / "fd").iterdir()))
