"""A serverless function, which runs only during requests, behind a NAT gateway."""

from urllib.parse import urlsplit

from gateway import Gateway
from processes import Processes, seconds

NOW = seconds("2027-02-10 12:00:00")
CHECK = "str(api.check('eve').decided_by)"


class Serverless(Processes):
    opens_with = "shared"
    """The function in worker.py that opens the limit."""

    def setUp(self):
        super().setUp()
        self.url = self.server()
        port = urlsplit(self.url).port
        self.gateway = Gateway(port)
        self.addCleanup(self.gateway.close)
        self.function = self.worker(self.clock(NOW))
        url = self.url.replace(f":{port}", f":{self.gateway.port}")
        self.function(f"(api := {self.opens_with}('1000/day', name='api', store={url!r})).ready(60)")


class WithRedis(Serverless):
    def server(self):
        client, url = self.redis()
        client.config_set("requirepass", "secret")
        return url.replace("//", "//:secret@")


class WithPostgres(Serverless):
    def server(self):
        return self.postgres(self.clock(NOW))
