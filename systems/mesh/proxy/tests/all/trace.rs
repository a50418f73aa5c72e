//! The spans of requests. Only this test starts an exporter, and that samples nothing by itself.

use mesh_proxy::Protocol;
use spans::{Exporter, Rate, Settings, Value};

use crate::support::{Instance, OK, Proxy, assert_has, dead_instance, settings};

#[tokio::test]
async fn each_attempt_is_a_span_and_the_parent_of_its_instance() {
    let (_socket, collector) = dead_instance();
    let (endpoint, rate) = (format!("http://{collector}").parse().unwrap(), Rate::one_in(0));
    let (service, instance) = ("front".into(), "a".into());
    let _exporter = Exporter::start(Settings { endpoint, service, instance, rate }).unwrap();
    let ([first, second], addresses) = Instance::pair();
    let proxy = Proxy::new(settings(Protocol::Http), &addresses);
    let parent = |flags: u8| format!("traceparent: 00-{:032x}-{:016x}-0{flags}", 77, 5);
    let get = |flags| format!("GET /a?secret HTTP/1.0\r\n{}\r\n\r\n", parent(flags));

    let mut client = proxy.send(&get(1)).await;
    let (mut server, seen_first) = first.receive("\r\n\r\n").await;
    server.send("HTTP/1.0 503 Busy\r\nContent-Length: 0\r\n\r\n").await;
    let (mut server, seen_second) = second.receive("\r\n\r\n").await;
    server.send(OK).await;
    client.until("done").await;
    let [failed, retried, request] = &spans::recent()[..] else { panic!("{:?}", spans::recent()) };
    assert_eq!((&*request.name, request.context.trace, request.parent), ("GET shop", 77, 5));
    assert!(request.attributes.contains(&("url.path", "/a".into())));
    assert!(request.attributes.contains(&("http.response.status_code", Value::Integer(200))));
    for (attempt, seen, has_failed) in [(failed, seen_first, true), (retried, seen_second, false)] {
        assert_eq!((attempt.parent, attempt.error.is_some()), (request.context.span, has_failed));
        assert_has(&seen, &[&attempt.context.to_string()]);
    }

    let proxy = Proxy::new(settings(Protocol::Http), &addresses);
    let _client = proxy.send(&get(0)).await;
    assert_has(&first.receive("\r\n\r\n").await.1, &[&parent(0)]);
}
