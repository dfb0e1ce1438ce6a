"""Builds the servers from the guide and the examples. Each function fills a directory, and returns a command.

The code gets the test's Redis, a long deadline and the test's password check. Every other change is one that the guide
or the example tells the reader to make. The files in servers/ only mount it.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import manual
from deadlines import LONG_MS
from frameworks import JARS
from guides import block, changed, section
from tools import ROOT, TARGET

HERE = Path(__file__).parent
LIBRARY = TARGET / "prefix/lib"
GUIDE = "login.md"
Command = list[str | Path]
USER_IDS = {f"user{number}{domain}": number for number in range(40) for domain in ("", "@example.com")}
"""The accounts under the limit across addresses, with two names each."""
NAME_IN_OUTAGE = "unreachable"
"""Under Auth.js with that limit, the lookup of this name fails as if the database were down."""
PYTHON_REDIS = {'"redis://localhost:6379"': 'os.environ["REDIS_URL"]'}
JS_REDIS = {'"redis://127.0.0.1:6379"': "process.env.REDIS_URL"}


def inline(title: str, start: str) -> list[str]:
    """Returns the pieces of code in a section's text that begin so."""
    return section(GUIDE, title).inlines(start)


def example(path: str) -> str:
    return (ROOT / "examples" / path).read_text("utf-8")


def in_comments(path: str, start: str) -> list[str]:
    """Returns the pieces of code in an example's comments that begin so."""
    return manual.Markdown(path, example(path)).inlines(start)


def python_comparing(code: str) -> str:
    return "from compare import compare\n" + changed(code, {'password == "correct horse"': "compare(password)"})


def python_guide(*titles: str) -> str:
    first = python_comparing(block(GUIDE, "Limit failed logins", "python"))
    first = changed(first, PYTHON_REDIS)
    return "\n".join(["import os", first, *(block(GUIDE, title, "python") for title in titles)])


def python_example(name: str) -> str:
    """Returns an example of examples/login without its import from `attempts`, to follow the guide's code."""
    code = example(f"login/{name}")
    [line] = re.findall(r"^from attempts import .*\n", code, re.MULTILINE)
    return changed(code, {line: ""})


def python_server(directory: Path, name: str, modules: dict[str, str]) -> Command:
    for module, code in modules.items():
        (directory / f"{module}.py").write_text(code, "utf-8")
    # The last one has the long deadline.
    path = os.pathsep.join(map(str, [directory, ROOT / "examples/django-lockout", ROOT / "python/tests/startup"]))
    return ["env", f"PYTHONPATH={path}", sys.executable, HERE / "servers" / name]


def asgi(directory: Path) -> Command:
    [lockout] = inline("Lock out", "lockout_ms=")
    with_lockout = {'name="login-account"': f'name="login-account", {lockout}'}
    in_async_route = {
        "def begin_login": "async def begin_login",
        "RateLimited, check_all": "RateLimited, acheck_all",
        "= check_all": "= await acheck_all",
        "def log_in": "async def log_in",
    }
    awaited = {
        "= begin_login": "= await begin_login",
        "not is_valid(": "not await asyncio.to_thread(is_valid, ",
        "attempt.cancel": "await attempt.acancel",
    }
    [async_hold] = in_comments("login/login_queue.py", "async with")
    in_async_queue = {"def is_valid_in_turn": "async def is_valid_in_turn", "    with queue.hold": f"    {async_hold}"}
    async_route = changed(python_guide(), in_async_route | awaited)
    async_queue = changed(python_example("login_queue.py"), in_async_queue | awaited)
    with_users = {"by_ip()": "by_ip(trusted_proxies=1)", '{"ada": 42}': repr(USER_IDS)}
    modules = {
        "plain": python_guide(),
        "escalation": python_comparing(example("escalating-lockout/escalation.py")),
        "account_wide": changed(python_guide() + python_example("account_limit.py"), with_users),
        "in_async_route": "import asyncio\n" + async_route + async_queue,
        "lockout": changed(python_guide() + python_example("login_queue.py"), with_lockout),
    }
    with_library = {"auth_routes = APIRouter()": "from library import auth_routes"}
    middleware = changed(python_guide("Limit a login that you cannot edit"), with_library)
    modules["middleware"] = middleware
    for index, rule in enumerate(inline("Refund only successful logins", "refund_if=")):
        modules[f"refund{index}"] = changed(middleware, {'name="login"': f'name="login", {rule}'})
    modules["all_methods"] = changed(modules["refund0"], {', methods=["POST", "PUT"]': ""})
    modules["attempts"] = "import os\n" + changed(example("login/attempts.py"), PYTHON_REDIS)
    modules["two_limits"] = changed(example("login/router.py"), with_library | {'"/auth/login"': '"/auth/api"'})
    return python_server(directory, "asgi.py", modules)


def wsgi(directory: Path) -> Command:
    [old], [new] = inline("Flask", "raise "), inline("Flask", "flask.abort")
    [pattern] = inline("Limit a login that you cannot edit", "path(")
    imports = "from django.contrib.auth.views import LoginView\nfrom django.urls import path\n"
    [first_line] = inline("Flask", "if not name")
    basic = (HERE / "servers/httpauth_template.py").read_text("utf-8")
    modules = {
        "flask_basic": changed(basic, {"# The page's first line.": first_line}),
        "flask_guide": changed(python_guide("Flask"), {old: new}),
        "flask_example": python_comparing(example("flask/app.py")),
        "no_framework": python_comparing(example("python-login/login.py")),
        "middleware": imports + python_guide("Limit a login that you cannot edit") + f"pattern = {pattern}",
    }
    return python_server(directory, "wsgi.py", modules)


def js_comparing(code: str) -> str:
    replacements = {
        'password === "correct horse"': "compare(password)",
        "const storage = {": f"const storage = {{ deadlineMs: {LONG_MS},",
    }
    return 'import { compare } from "./compare.mjs";\n' + changed(code, replacements)


def js_guide(*titles: str, exports: str = "app") -> str:
    first = js_comparing(block(GUIDE, "Limit failed logins", "js"))
    first = changed(first, JS_REDIS | {"app.listen(8000);": ""})
    return "\n".join([first, *(block(GUIDE, title, "js") for title in titles), f"export {{ {exports} }};"])


def js_example(name: str, attempts: str = "attempts") -> str:
    """Returns an example of examples/login, which imports the guide's functions from this module."""
    return changed(example(f"login/{name}"), {'"./attempts.js"': f'"./{attempts}.mjs"'})


def node_server(directory: Path, modules: dict[str, str]) -> Command:
    """Node.js finds this directory's packages first, and then those of the npm package's tests."""
    project = directory / "project"
    shutil.copytree(HERE / "servers", project)
    (project / "node_modules").symlink_to(HERE / "node_modules")
    (directory / "node_modules").symlink_to(ROOT / "node/test/node_modules")
    for module, code in modules.items():
        (project / f"{module}.mjs").write_text(code, "utf-8")
    return ["node", project / "main.mjs"]


def express(directory: Path) -> Command:
    [lockout] = inline("Lock out", "lockoutMs:")
    denial, invalid = in_comments("login/graphql.js", "new TRPCError")
    to_trpc = 'import { TRPCError } from "@trpc/server";\n'
    to_trpc += f"export const trpcDenial = () => {denial}, trpcInvalid = () => {invalid};"
    attempts = changed(js_comparing(example("login/attempts.js")), JS_REDIS)
    with_lockout = {'name: "login-account"': f'name: "login-account", {lockout}'}
    with_users = {'[["ada", 42]]': json.dumps(list(USER_IDS.items()))}
    account_limit = js_example("account-limit.js", "behind-proxy")
    authjs = js_example("authjs.js", "behind-proxy")
    moved_catch = {
        "const attempt = await beginLogin(clientIp(request), username).catch": (
            "const isRight = await isValidForUser(clientIp(request), username, password).catch"
        ),
        "  if (!(await isValid(username, password))) return null;\n  await attempt.cancel();": (
            "  if (!isRight) return null;"
        ),
    }
    outage = 'Object.assign(new Error("no database"), { code: "ECONNREFUSED" })'
    failing_lookup = {"// Your password check's own lookup.": f'if (name === "{NAME_IN_OUTAGE}") throw {outage};'}
    modules = {
        "attempts": attempts,
        "behind-proxy": changed(attempts, {"byIp()": "byIp({ trustedProxies: 1 })"}),
        "account-wide": changed(account_limit, with_users),
        "failing-lookup": changed(account_limit, failing_lookup),
        "for-nest": js_example("nest.js"),
        "for-passport": js_example("passport.js"),
        "for-graphql": js_example("graphql.js") + to_trpc,
        "plain": js_guide(exports="app, sendDenial"),
        "express4": changed(js_guide(), {'from "express"': 'from "express4"'}),
        "lockout": changed(js_guide(exports="accountOf, app, beginLogin, isValid, storage"), with_lockout),
        "queue": js_example("queue.js", "lockout"),
        "authjs": authjs,
        "authjs-account-wide": 'import { isValidForUser } from "./failing-lookup.mjs";' + changed(authjs, moved_catch),
        "middleware": js_guide("Limit a login that you cannot edit", exports="app, attempts, authRoutes"),
    }
    for index, rule in enumerate(inline("Refund only successful logins", "refundIf:")):
        modules[f"refund{index}"] = changed(modules["middleware"], {'name: "login"': f'name: "login", {rule}'})
    modules["all-methods"] = changed(modules["refund0"], {', methods: ["POST"]': ""})
    modules["two-limits"] = changed(js_example("router.js"), {r"^\/login": r"^\/api"})
    modules["two-limits4"] = changed(modules["two-limits"], {'from "express"': 'from "express4"'})
    return node_server(directory, modules)


def fastify(directory: Path) -> Command:
    return node_server(directory, {"main": js_comparing(example("fastify/server.js"))})


def hono(directory: Path) -> Command:
    return node_server(directory, {"main": js_comparing(example("hono/server.js"))})


def go(directory: Path) -> Command:
    deadline = {"store, name)": f"store, name), ratelimit.Deadline({LONG_MS}e6)"}
    login = changed(example("login/login.go"), deadline | {'password == "correct horse"': "compare(password)"})
    (directory / "login.go").write_text(login, "utf-8")
    shutil.copy(HERE / "servers/main.go", directory)
    module = f"module server\ngo 1.19\nrequire ratelimit v0.0.0\nreplace ratelimit => {ROOT}/bindings/go\n"
    (directory / "go.mod").write_text(module, "utf-8")
    environment = os.environ | {"PKG_CONFIG_PATH": f"{LIBRARY}/pkgconfig", "GOPROXY": "off", "GOTOOLCHAIN": "local"}
    build = ["go", "build", "-buildvcs=false", "-ldflags", f"-r '{LIBRARY}'", "-o", "server"]
    subprocess.run(build, cwd=directory, env=environment, check=True)
    return [directory / "server"]


def java(directory: Path) -> Command:
    deployed = {
        '.store("memory://"': f'.deadline(java.time.Duration.ofMillis({LONG_MS})).store(System.getenv("REDIS_URL")',
    }
    servlet = {
        '"correct horse".equals(password)': "Server.compare(password)",
        "ClientOptions.DEFAULT": "ClientOptions.behind(1)",
    }
    classes = {
        directory / "LoginServlet.java": changed(example("login/LoginServlet.java"), deployed | servlet),
        directory / "LoginFilter.java": changed(example("login/LoginFilter.java"), deployed),
    }
    for path, code in classes.items():
        path.write_text(code, "utf-8")
    sources: Command = ["-sourcepath", ROOT / "bindings/java/src/main/java", HERE / "servers/Server.java", *classes]
    quick = "-XX:TieredStopAtLevel=1"
    subprocess.run(["javac", f"-J{quick}", "-encoding", "UTF-8", "-cp", JARS, "-d", directory, *sources], check=True)
    return ["java", quick, f"-Djna.library.path={LIBRARY}", "-cp", f"{directory}:{JARS}", "Server", directory]


def axum(_: Path) -> Command:
    return [TARGET / "debug/examples/login_server"]


def command_line(command: Command, redis_url: str, passwords_port: int) -> str:
    """Returns the line for `databases.running`, which fills in the port."""
    variables = ["PORT={port}", f"REDIS_URL={redis_url}", f"PASSWORDS_PORT={passwords_port}"]
    return shlex.join(map(str, ["env", *variables, *command]))
