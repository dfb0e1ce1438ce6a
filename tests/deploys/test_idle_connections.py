"""A NAT gateway can forget the connection of a serverless function between two requests."""

from serverless import CHECK, NOW, WithPostgres, WithRedis


class Idle:
    def test_a_connection_is_replaced_after_an_idle_time_that_only_the_wall_clock_shows(self):
        self.assertEqual(self.function(CHECK), "store")
        self.function.clock.set(NOW + 31)
        self.assertEqual(self.function(CHECK), "store")
        self.gateway.forget_connections()
        self.function.clock.set(NOW + 62)
        self.assertEqual(self.function(CHECK), "store")


class InRedis(Idle, WithRedis):
    def test_an_idle_connection_that_still_works_spares_a_slow_login(self):
        self.gateway.is_reachable = False
        self.function.clock.set(NOW + 31)
        self.assertEqual(self.function(CHECK), "store")


class InPostgres(Idle, WithPostgres):
    pass
