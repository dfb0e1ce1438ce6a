//! CORS preflights with tower-http's layer, and in HTTP/2, where a body needs no header. tests/web covers the rest.
#![allow(clippy::unwrap_used, reason = "helpers of tests may do it too")]

use crate::world::{Answer, DEADLINE, ask, limited, serve};
use axum::body::Body;
use axum::{Router, routing};
use http::request::Parts;
use http::{HeaderName, Method, Request, Response};
use hyper::body::Incoming;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use ratelimit_tower::{Config, Key, KeyFrom, Limited, Limiter, Policy, RateLimitLayer, TermsOptions};
use std::convert::Infallible;
use std::net::SocketAddr;
use tokio::time::timeout;
use tower_http::cors::CorsLayer;
use tower_layer::Layer;
use tower_service::Service;

fn hello() -> Router {
    Router::new().route("/", routing::any(async || "hello"))
}

fn ada() -> KeyFrom {
    KeyFrom::request(|_| Some("ada"))
}

/// Returns the statuses of a real preflight and of one with a body. The service gets its bodies through `convert`.
async fn statuses<S, A>(service: S, convert: fn(Incoming) -> A) -> Vec<u16>
where
    S: Service<Request<A>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send,
    A: Send + 'static,
{
    let service = TowerToHyperService::new(service);
    let service = service_fn(move |request: Request<Incoming>| service.call(request.map(convert)));
    let (near, far) = tokio::io::duplex(4096);
    let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    tokio::spawn(server.serve_connection(TokioIo::new(far), service));
    let (mut client, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(near)).await.unwrap();
    tokio::spawn(connection);

    // The client cannot tell the length of a stream, so no header announces it.
    let unannounced = Body::from_stream(Body::from("guess").into_data_stream());
    let mut statuses = Vec::new();
    for body in [Body::empty(), unannounced] {
        let request = Request::options("http://localhost/")
            .header("origin", "https://example.com")
            .header("access-control-request-method", "POST")
            .body(body)
            .unwrap();
        let response = timeout(DEADLINE, client.send_request(request)).await.unwrap().unwrap();
        statuses.push(response.status().as_u16());
    }
    statuses
}

#[tokio::test]
async fn a_rate_limit_counts_a_preflight_with_an_unannounced_body() {
    for key in [KeyFrom::header(http::header::ORIGIN), ada()] {
        let service = RateLimitLayer::new(limited("0/hour", "site"), key).layer(hello());
        assert_eq!(statuses(service.clone(), Body::new).await, [200, 429], "axum");
        assert_eq!(statuses(service.clone(), |body| body).await, [200, 429], "hyper");
        assert_eq!(statuses(service, tonic::body::Body::new).await, [200, 429], "tonic");
    }
}

#[cfg(feature = "shared")]
#[tokio::test]
async fn a_concurrency_limit_counts_a_preflight_with_an_unannounced_body() {
    use ratelimit_tower::{ConcurrencyLayer, ConcurrencyLimited, Options};

    let jobs = Options::new().name("jobs").open_concurrency(1, Some(3_600_000)).unwrap();
    let _only_place = jobs.try_acquire("ada").await.unwrap();
    let layer = ConcurrencyLayer::new(ConcurrencyLimited::new(jobs, &TermsOptions::default()).unwrap(), ada());
    assert_eq!(statuses(hello().layer(layer), Body::new).await, [200, 429]);
}

fn by_user() -> KeyFrom {
    KeyFrom::header(HeaderName::from_static("x-user"))
}

async fn preflight(to: SocketAddr, user: &str) -> Answer {
    let headers = [("origin", "https://example.com"), ("access-control-request-method", "POST"), ("x-user", user)];
    ask(to, Method::OPTIONS, "/", &headers).await
}

/// Returns how many of so many browsers get a CORS answer and then the handler's response.
async fn browsers_served(app: Router, browsers: usize) -> usize {
    let address = serve(app).await;
    let mut served = 0;
    for user in (0..browsers).map(|number| number.to_string()) {
        let is_answered = preflight(address, &user).await.headers.contains_key("access-control-allow-methods");
        let response = ask(address, Method::POST, "/", &[("x-user", &user)]).await;
        served += usize::from(is_answered && response.body == "hello");
    }
    served
}

#[tokio::test]
async fn a_browser_pays_nothing_for_its_preflights_and_reads_its_denial() {
    for is_cors_inside in [false, true] {
        let limit = limited("1/hour", "site");
        let (layer, cors) = (RateLimitLayer::new(limit.clone(), by_user()), CorsLayer::permissive());
        let app = if is_cors_inside { hello().layer(cors).layer(layer) } else { hello().layer(layer).layer(cors) };
        let address = serve(app).await;
        for status in [200, 429, 429] {
            assert_eq!(preflight(address, "ada").await.field("access-control-allow-methods"), "*");
            assert_eq!(ask(address, Method::POST, "/", &[("x-user", "ada")]).await.status, status);
        }
        assert_eq!(limit.limiter().len(), 1);
    }
}

#[tokio::test]
async fn a_preflight_counts_under_the_parts_of_its_key() {
    let keys = [(ada(), &["preflight", "ada"][..]), (KeyFrom::all([ada(), by_user()]), &["preflight", "ada", "bob"])];
    for (key, parts) in keys {
        let limit = limited("1/hour", "site");
        let address = serve(hello().layer(RateLimitLayer::new(limit.clone(), key))).await;
        for body in ["hello", ""] {
            assert_eq!(preflight(address, "bob").await.body, body);
        }
        assert_eq!(limit.limiter().remaining(Key::parts(parts)), 0);
    }
}

#[tokio::test]
async fn a_preflight_is_free_if_a_function_fails() {
    let layer = |key| RateLimitLayer::new(limited("0/hour", "site"), key);
    let fails = |_: &Parts| Err::<Option<Limited>, _>("no user".into());
    let later = KeyFrom::request_async(|_| {
        Box::pin(async {
            tokio::task::yield_now().await;
            panic!("no user")
        })
    });
    let layers = [
        layer(later),
        layer(ada()).skip(|_| panic!("no user")),
        layer(ada()).cost_or_free(|_| panic!("no user")),
        RateLimitLayer::choose(|_| panic!("no user"), ada()),
        RateLimitLayer::try_choose(fails, ada()),
    ];
    for (row, layer) in layers.into_iter().enumerate() {
        assert_eq!(preflight(serve(hello().layer(layer)).await, "ada").await.body, "hello", "row {row}");
    }
}

#[tokio::test]
async fn refunded_preflights_hold_no_place_under_the_cap_of_a_limiter() {
    let config = Config::stack(Policy::parse_stack("sliding 5/hour").unwrap()).max_identities(10);
    let limit = Limited::new(Limiter::from_config(config).unwrap(), &TermsOptions::default()).unwrap();
    let app = hello().layer(CorsLayer::permissive()).layer(RateLimitLayer::new(limit, by_user()));
    assert_eq!(browsers_served(app, 10).await, 10);
}

#[cfg(all(target_os = "linux", feature = "shared"))]
#[tokio::test]
async fn refunded_preflights_hold_no_place_under_the_cap_of_a_store() {
    use ratelimit_tower::{ConcurrencyLayer, ConcurrencyLimited, Options};

    let directory = tempfile::tempdir().unwrap();
    let with_cors = || hello().layer(CorsLayer::permissive());
    for url in ["memory://".to_owned(), format!("file://{}/limits", directory.path().display())] {
        let options = Options::new().address(&url).max_identities(10);
        let handle = options.clone().name("capped-rate").open_str("sliding 5/hour").unwrap();
        let rate = RateLimitLayer::from_handle(handle, by_user()).unwrap();
        assert_eq!(browsers_served(with_cors().layer(rate), 10).await, 10, "{url}");

        let jobs = options.name("capped-jobs").open_concurrency(1, Some(3_600_000)).unwrap();
        let jobs = ConcurrencyLayer::new(ConcurrencyLimited::new(jobs, &TermsOptions::default()).unwrap(), by_user());
        assert_eq!(browsers_served(with_cors().layer(jobs), 10).await, 10, "{url}");
    }
}

#[cfg(feature = "shared")]
#[tokio::test]
async fn a_concurrency_limit_gives_preflights_places_of_their_own() {
    use ratelimit_tower::{ConcurrencyLayer, ConcurrencyLimited, Options};

    let jobs = Options::new().name("jobs").open_concurrency(1, Some(3_600_000)).unwrap();
    let limit = ConcurrencyLimited::new(jobs.clone(), &TermsOptions::default()).unwrap();
    let address = serve(hello().layer(ConcurrencyLayer::new(limit, ada()))).await;
    assert_eq!(preflight(address, "ada").await.body, "hello");

    let _only_place = jobs.try_acquire(Key::parts(&["preflight", "ada"])).await.unwrap();
    let denied = preflight(address, "ada").await;
    assert_eq!((denied.status.as_u16(), &*denied.body, denied.field("cache-control")), (200, "", "no-store"));
    assert_eq!(ask(address, Method::POST, "/", &[]).await.body, "hello");
}
