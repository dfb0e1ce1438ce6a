"""knex_store.mjs and sqlalchemy_store.py, copied into a project, on a database without the table."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import manual
import processes
import pytest
from counting import POLICIES, Tally, attempts, new_name
from django.db import connection
from processes import HERE, Worker
from sqlalchemy import Engine, create_engine, text

ROOT = HERE.parents[1]
LATE_MS = 2**42
INSERT = text("INSERT INTO ratelimit VALUES (:key, '00', :expires_at_ms)")
on_mariadb = pytest.mark.parametrize("project", ["mariadb"], indirect=True)
on_both = pytest.mark.parametrize("project", ["mariadb", "sqlite"], indirect=True)
each_stack = pytest.mark.parametrize("stack", ["knex", "sqlalchemy"])


@dataclass
class Project:
    directory: Path
    engine: Engine
    commands: dict[str, list[str]]
    workers: dict[str, list[Worker]]

    def run(self, stack: str, program: str) -> str:
        flags = ["--input-type=module", "--eval"] if stack == "knex" else ["-c"]
        return subprocess.check_output([*self.commands[stack], *flags, program], cwd=self.directory, text=True)

    def call(self, stack: str, *request: object) -> object:
        self.workers[stack][0].send(*request)
        return self.workers[stack][0].receive()

    def insert(self, keys: list[str], expires_at_ms: int) -> None:
        with self.engine.begin() as db:
            db.execute(INSERT, [{"key": key, "expires_at_ms": expires_at_ms} for key in keys])

    def keys(self, prefix: str) -> list[str]:
        with self.engine.connect() as db:
            return sorted(db.scalars(text("SELECT k FROM ratelimit WHERE k LIKE :like"), {"like": f"{prefix}%"}))


def install(directory: Path) -> None:
    (directory / "node_modules").mkdir()
    (directory / "node_modules/knex").symlink_to(HERE / "node_modules/knex")
    for name in "express", "ratelimit-rs":
        (directory / "node_modules" / name).symlink_to(ROOT / "node/test/node_modules" / name)
    for name in "call.mjs", "call.py":
        shutil.copy(HERE / name, directory)
    for name in "knex_store.mjs", "sqlalchemy_store.py":
        source = (ROOT / "examples/own-database" / name).read_text()
        # A hundred times each timeout, for an overloaded machine.
        (directory / name).write_text(re.sub(r'(?i)(timeout(_ms)?"? ?[:=] ?|ready\()[\d_]+', r"\g<0>00", source))


@pytest.fixture(scope="module")
def project(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Project]:
    """Two processes of each stack, which have created one table at the same time."""
    directory = tmp_path_factory.mktemp("project")
    install(directory)
    python_url = node_url = f"sqlite:///{directory}/ratelimit.db"
    if request.param == "mariadb":
        request.getfixturevalue("mariadb")
        database = f"app_{new_name()}"
        connection.cursor().execute(f"CREATE DATABASE {database}")
        address = f"test@127.0.0.1:{os.environ['MARIADB_PORT']}/{database}"
        python_url, node_url = f"mysql+pymysql://{address}?ssl_disabled=true", f"mysql://{address}"
    node = ["env", f"RATELIMIT_DATABASE_URL={node_url}", "node"]
    python = ["env", f"RATELIMIT_DATABASE_URL={python_url}", sys.executable]
    engine = create_engine(python_url)
    with processes.running(*[[*node, "call.mjs"], [*python, "call.py"]] * 2, directory=directory) as workers:
        for worker in workers:
            worker.send("start")
        assert [worker.receive() for worker in workers] == [True] * 4
        by_stack = {"knex": workers[::2], "sqlalchemy": workers[1::2]}
        yield Project(directory, engine, {"knex": node, "sqlalchemy": python}, by_stack)
    engine.dispose()


@on_both
@pytest.mark.parametrize("policy", POLICIES)
def test_four_processes_share_one_limit(project: Project, policy: str) -> None:
    workers = project.workers["knex"] + project.workers["sqlalchemy"]
    assert processes.check_together(workers, policy, new_name(), calls_each=32) == Tally(allowed=100, degraded=0)


@on_both
@each_stack
def test_a_value_above_64_kib_fits(project: Project, stack: str) -> None:
    key, value = new_name(), "01" * 40_000
    assert project.call(stack, "swap", key, None, value, LATE_MS)
    assert project.call(stack, "load", key) == value


@on_both
@each_stack
def test_the_cleanup_deletes_all_batches_and_spares_a_renewed_key(project: Project, stack: str) -> None:
    prefix = new_name()
    project.insert([f"{prefix}:{number}" for number in range(1200)], 0)
    project.insert([f"{prefix}:live"], LATE_MS)
    project.call(stack, "renewDuringCleanup", f"{prefix}:0", LATE_MS)
    assert project.keys(prefix) == [f"{prefix}:0", f"{prefix}:live"]


@on_mariadb
@each_stack
def test_the_cleanup_locks_no_live_row(project: Project, stack: str) -> None:
    prefix = new_name()
    project.insert([f"{prefix}:live:{number}" for number in range(1000)], LATE_MS)
    project.insert([f"{prefix}:old:{number}" for number in range(100)], 0)
    with project.engine.begin() as db:
        db.execute(text("SELECT v FROM ratelimit WHERE k = :key FOR UPDATE"), {"key": f"{prefix}:live:5"})
        project.call(stack, "deleteExpired")
    assert project.keys(f"{prefix}:old") == []


@on_mariadb
@each_stack
def test_a_deadlock_is_a_lost_swap(project: Project, stack: str) -> None:
    key, workers = new_name(), project.workers[stack]
    project.insert([key], 0)
    # Both inserts wait for a shared lock on the deleted row, and then each needs an exclusive one.
    with project.engine.begin() as db:
        db.execute(text("DELETE FROM ratelimit WHERE k = :key"), {"key": key})
        for worker in workers:
            worker.send("swap", key, None, "01", LATE_MS)
        for _ in attempts("both inserts wait"):
            if db.execute(text("SHOW STATUS LIKE 'Innodb_row_lock_current_waits'")).one()[1] == "2":
                break
    assert sorted(worker.receive() for worker in workers) == [False, True]


@on_mariadb
def test_a_forked_worker_has_its_own_connection(project: Project) -> None:
    program = """if True:
        import os, sqlalchemy_store
        def print_session():
            with sqlalchemy_store.engine.connect() as db:
                print(db.exec_driver_sql("SELECT connection_id()").scalar(), flush=True)
        print_session()
        if os.fork() != 0:
            os.wait()
        print_session()
    """
    before, child, after = project.run("sqlalchemy", program).split()
    assert child not in (before, after)


# Each shortens the pause between attempts, and creates the database's directory only after the first.
STARTS_IN_OUTAGE = {
    "knex": """
        import { mkdirSync } from "node:fs";
        import { setTimeout as sleep } from "node:timers/promises";
        const { setTimeout } = globalThis;
        globalThis.setTimeout = (call, ms) => setTimeout(call, ms === 5000 ? 10 : ms);
        process.env.RATELIMIT_DATABASE_URL = "sqlite:///knex-later/limits.db";
        const { db, start } = await import("./knex_store.mjs");
        console.log(String(await start()));
        mkdirSync("knex-later");
        while (!(await db.schema.hasTable("ratelimit"))) await sleep(10);
        process.exit();
    """,
    "sqlalchemy": """if True:
        import os, time, sqlalchemy
        sleep = time.sleep
        time.sleep = lambda seconds: sleep(0.01 if seconds == 5 else seconds)
        os.environ["RATELIMIT_DATABASE_URL"] = "sqlite:///python-later/limits.db"
        from sqlalchemy_store import engine, start
        print(start())
        os.mkdir("python-later")
        while not sqlalchemy.inspect(engine).has_table("ratelimit"):
            sleep(0.01)
    """,
}


@pytest.mark.parametrize("project", ["sqlite"], indirect=True)
@each_stack
def test_a_process_starts_without_its_database_and_creates_the_table_later(project: Project, stack: str) -> None:
    assert project.run(stack, STARTS_IN_OUTAGE[stack]).lower() == "false\n"


def program_of_guide(fence: str) -> str:
    return manual.page("docs/guides/own-database.md").section("SQLAlchemy or knex").block(fence)


@on_mariadb
def test_the_express_program_of_the_guide(project: Project) -> None:
    program = program_of_guide("javascript").replace('name: "reports"', 'name: "express", deadlineMs: 120_000')
    requests = """const server = app.listen(0, "127.0.0.1", async () => {
        const url = `http://127.0.0.1:${server.address().port}/reports`;
        for (let i = 0; i < 6; i++) console.log(String((await fetch(url, { method: "POST" })).status));
        process.exit();
    })"""
    assert project.run("knex", program.replace("app.listen(8000)", requests)).split() == ["200"] * 5 + ["429"]
    assert len(project.keys("rl1:express")) == 1


@on_mariadb
def test_the_fastapi_program_of_the_guide(project: Project) -> None:
    program = program_of_guide("py").replace('name="reports"', 'name="fastapi", deadline_ms=120_000')
    requests = """if True:
        from fastapi.testclient import TestClient
        client = TestClient(app, client=("192.0.2.1", 1))
        print(*(client.post("/reports").status_code for _ in range(6)))
    """
    assert project.run("sqlalchemy", program + requests).split() == ["200"] * 5 + ["429"]
    assert len(project.keys("rl1:fastapi")) == 1
