"""Starts two processes of a framework. To save time, each serves the applications of all settings, one per path."""

import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from applications import in_express, in_fastapi
from guides import SETTINGS, Setting
from tools import ROOT

from databases import running

Ports = tuple[int, int]
NAMES: dict[Setting, str] = {setting: f"app{index}" for index, setting in enumerate(SETTINGS.values())}


@contextmanager
def fastapi(directory: Path, redis_url: str) -> Iterator[Ports]:
    main = ["from fastapi import FastAPI", "app = FastAPI()"]
    for setting, name in NAMES.items():
        (directory / f"{name}.py").write_text(in_fastapi(setting, redis_url), "utf-8")
        main += [f"import {name}", f'app.mount("/{name}", {name}.app)']
    (directory / "main.py").write_text("\n".join(main))
    command = shlex.join([f"{sys.prefix}/bin/uvicorn", "main:app", f"--app-dir={directory}", "--port={port}"])
    # Uvicorn resolves the client of a local proxy itself, which would hide a wrong setting. So only the first does.
    with running(command, "running on") as first, running(f"{command} --no-proxy-headers", "running on") as second:
        yield first, second


@contextmanager
def express(directory: Path, redis_url: str) -> Iterator[Ports]:
    (directory / "node_modules").symlink_to(ROOT / "node/test/node_modules")
    main = ['import express from "express";', "const app = express();"]
    for setting, name in NAMES.items():
        (directory / f"{name}.mjs").write_text(in_express(setting, redis_url), "utf-8")
        main.append(f'app.use("/{name}", (await import("./{name}.mjs")).app);')
    main.append('app.listen(process.argv[2], "127.0.0.1").on("listening", () => console.log("running on"));')
    (directory / "main.mjs").write_text("\n".join(main))
    command = shlex.join(["node", f"{directory}/main.mjs", "{port}"])
    with running(command, "running on") as first, running(command, "running on") as second:
        yield first, second
