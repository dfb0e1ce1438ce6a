package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.apache.catalina.filters.RemoteIpFilter;
import org.junit.jupiter.api.Test;
import ratelimit.ClientOptions;
import ratelimit.Key;
import ratelimit.Limiter;

class RequestKeyTest extends WithTomcat {
    private static RateLimitFilter behindProxy() {
        RequestKey key = RequestKey.byIp(new ClientOptions(1, List.of(), "X-Forwarded-For", 48));
        return RateLimitFilter.builder(limiter("9/hour")).key(key).build();
    }

    @Test
    void aCredentialIsADigestAlsoAsAPart() throws Exception {
        Limiter limiter = limiter("1/hour");
        RequestKey key = RequestKey.all(RequestKey.byHeader("authorization"), ADA);
        serve(RateLimitFilter.builder(limiter).key(key).build());
        expect(List.of(200), "GET", "/", "Authorization", "Bearer abc");
        String digest = "c355dce96c1612880d11940ffdd9014d386c253e0c3652a6cd06a7226f7bd2b6";
        assertEquals(0, limiter.remaining(Key.parts(digest, "ada")));
    }

    @Test
    void aFilterWithoutAKeyInheritsProxiesButNotTheIpv6Prefix() throws Exception {
        Limiter limiter = limiter("1/hour");
        serve(behindProxy(), RateLimitFilter.builder(limiter).build());
        expect(List.of(200), "GET", "/inner", "X-Forwarded-For", "2001:db8:1:2::3");
        assertEquals(0, limiter.remaining("2001:db8:1:2::/64"));
    }

    @Test
    void proxiesAreNotInheritedOnceAFilterHasFoundTheClient() throws Exception {
        Limiter limiter = limiter("1/hour");
        serve(behindProxy(), new RemoteIpFilter(), RateLimitFilter.builder(limiter).build());
        expect(List.of(200), "GET", "/inner", "X-Forwarded-For", "198.51.100.1, 192.0.2.1");
        assertEquals(0, limiter.remaining("192.0.2.1"));
    }
}
