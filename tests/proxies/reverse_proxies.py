"""Starts each proxy with the lines of the manual, in a configuration that needs no root. Each yields its port."""

from contextlib import AbstractContextManager

from guides import BALANCER, block, changed
from services import Ports

from databases import running

SECTION = "Set the header in your proxy"
NGINX = """
daemon off;
master_process off;
pid pid;
error_log stderr notice;
events {}
http {
    access_log off;
    client_body_temp_path temp;
    proxy_temp_path temp;
    fastcgi_temp_path temp;
    uwsgi_temp_path temp;
    scgi_temp_path temp;
    upstream app {
        server 127.0.0.1:8000;
        server 127.0.0.1:8001;
    }
    server {
        listen 127.0.0.1:{port};
        {lines}
    }
}
"""
# HAProxy does not log its start, so the first health check is the sign.
HAPROXY = """
global
    maxconn 100
defaults
    timeout connect 60s
    timeout client 60s
    timeout server 60s
    option log-health-checks
    default-server check inter 1h
frontend site
    mode http
    bind 127.0.0.1:{port}
    default_backend app
{lines}
"""
CADDY = """
{
    admin off
}
:{port} {
    bind 127.0.0.1
    {lines}
}
"""


def configuration(template: str, lines: str, ports: Ports) -> str:
    return changed(template, {"{lines}": lines, ":8000": f":{ports[0]}", ":8001": f":{ports[1]}"})


def nginx(ports: Ports) -> AbstractContextManager[int]:
    lines = block("proxies.md", SECTION, "nginx")
    return running("nginx -p {directory} -c config -e stderr", "event method", configuration(NGINX, lines, ports))


def haproxy(ports: Ports) -> AbstractContextManager[int]:
    lines = block("proxies.md", SECTION, "haproxy")
    return running("haproxy -db -f {directory}/config", "check passed", configuration(HAPROXY, lines, ports))


def caddy(ports: Ports) -> AbstractContextManager[int]:
    lines = changed(block("proxies.md", SECTION, "caddyfile"), {"10.0.0.0/8": BALANCER})
    command = """env XDG_CONFIG_HOME={directory} XDG_DATA_HOME={directory}
        caddy run --adapter caddyfile --config {directory}/config"""
    return running(command, "serving initial configuration", configuration(CADDY, lines, ports))
