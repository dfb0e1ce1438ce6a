"""Adds the recipes' site limit, denylist and ban to the login guide's application, and a route that returns the key."""

from deadlines import LONG_MS
from guides import Setting, block, changed

BANNED = "127.0.0.9"
DENYLISTED = "127.0.1.7"
SITE_LIMIT = 100
LOGIN_LIMIT = 5
ATTACHED_ALLOWLIST = {
    "python": """limit = limits.limit(
    "sliding 20/minute", name="api", skip=lambda request: is_in(OFFICE, request)
)
app.add_middleware(RateLimitMiddleware, limit=limit)
""",
    "js": 'app.use(rateLimit("sliding 20/minute", { ...common, name: "api", skip: isOffice }));\n',
}

FASTAPI_ROUTE = """
@app.get("/key")
async def show_key(request: Request) -> str:
    return client_ip(request)
"""
EXPRESS_SETUP = """import { rateLimit } from "ratelimit-rs/express";
const common = { ...storage, key: clientIp };
export const app = express();
"""
EXPRESS_ROUTE = 'app.get("/key", (request, response) => response.json(clientIp(request)));\n'


def recipes(language: str) -> list[str]:
    """Returns the limits, outermost first, with addresses that a test can connect from."""
    ban = block("recipes.md", "Ban a client", language)
    denylist = block("recipes.md", "Exempt or deny some addresses", language)
    # The site's limit takes the place of the one with an allowlist.
    denylist = changed(denylist, {ATTACHED_ALLOWLIST[language]: ""})
    # The login guide's configuration replaces the one before the last blank line.
    _, site = block("recipes.md", "Your configuration", language).rsplit("\n\n", 1)
    return [
        changed(ban, {"203.0.113.9": BANNED}),
        changed(denylist, {"198.51.100.0": "127.0.1.0"}),
        # No permit may expire during a test.
        changed(site, {"/minute": "/day"}),
    ]


def in_fastapi(setting: Setting, redis_url: str) -> str:
    options = f"trusted_proxies={setting.trusted_proxies}, forwarding_field={setting.forwarding_field}"
    replacements = {
        "by_ip()": f"by_ip({options})",
        '"redis://localhost:6379"': f'"{redis_url}", deadline_ms={LONG_MS}',
        "app.add_middleware(RateLimitMiddleware)": "".join(reversed(recipes("python"))),
    }
    return changed(block("login.md", "Limit failed logins", "python"), replacements) + FASTAPI_ROUTE


def in_express(setting: Setting, redis_url: str) -> str:
    options = f"trustedProxies: {setting.trusted_proxies}, forwardingField: {setting.forwarding_field}"
    # The login guide has declared these names.
    declared = {'import { shared } from "ratelimit-rs";': "", "{ key, ...storage }": "{ key }"}
    replacements = {
        "byIp()": f"byIp({{ {options} }})",
        '"redis://127.0.0.1:6379"': f'"{redis_url}", deadlineMs: {LONG_MS}',
        "const app = express();\n": EXPRESS_SETUP + changed("".join(recipes("js")), declared),
        "app.listen(8000);\n": EXPRESS_ROUTE,
    }
    return changed(block("login.md", "Limit failed logins", "js"), replacements)
