//! The requests that real clients and scripts send beside the specification's examples.

use serde_json::Value;

use super::start;

#[test]
fn settings_and_hints_of_clients_are_accepted() {
    let (_cluster, mut client) = start(1, &["--trust-user-name"]);
    for (given, mode) in [("600", "600"), ("416", "640"), ("256", "400"), ("0500", "500")] {
        let extras = "createflag=create,no_local_write&namenoderpcaddress=x:1&cache_type=none";
        let request = format!("PUT //d//{mode}?op=CREATE&data=true&permissions={given}&{extras}");
        let created = client.ok(&request, b"x");
        let location = created.header("Location").unwrap();
        assert!(location.starts_with("webhdfs://127.0.0.1:") && location.ends_with(mode));
        client.ok(&format!("POST /d/{mode}?op=APPEND&data=true&permissions={given}"), b"y");
        let status = client.ok(&format!("GET /d/{mode}?op=GETFILESTATUS"), b"").json();
        assert_eq!(status["FileStatus"]["permission"], mode);
    }
    client.ok("PUT /d/600?op=RENAME&destination=/d//new", b"");
    client.ok("PUT /d/new?op=SETSTORAGEPOLICY&storagepolicy=COLD", b"");
    client.ok("POST /d/new?op=UNSETSTORAGEPOLICY", b"");
    let policy = client.ok("GET /d/new?op=GETSTORAGEPOLICY", b"").json();
    assert_eq!(policy["BlockStoragePolicy"]["name"], "HOT");
    assert_eq!(client.admin("GET /d/600?op=GETSTORAGEPOLICY", b"").status, 404);
    // This is `ann:unused`.
    let basic = "Authorization: Basic YW5uOnVudXNlZA==\r\n";
    assert_eq!(client.send("GET /?op=GETHOMEDIRECTORY", basic, b"").json()["Path"], "/user/ann");
}

#[test]
fn only_a_java_client_that_does_not_ask_for_json_gets_it_without_a_type() {
    let (_cluster, mut client) = start(1, &["--trust-user-name"]);
    for (headers, expected) in [
        ("User-Agent: Java/17.0.15\r\nAccept: */*\r\n", None),
        ("User-Agent: Java/17.0.15\r\nAccept: application/json\r\n", Some("application/json")),
        ("User-Agent: curl/8\r\n", Some("application/json")),
    ] {
        let response = client.send("GET /missing?op=GETFILESTATUS", headers, b"");
        assert_eq!((response.status, response.header("Content-Type")), (404, expected));
    }
}

#[test]
fn scripts_find_the_state_of_the_cluster_at_jmx() {
    let (_cluster, mut client) = start(1, &["--trust-user-name"]);
    client.ok("PUT /a?op=CREATE&data=true", b"x");
    let mut beans = |query: &str| -> Value {
        client.write(format!("GET /jmx{query} HTTP/1.1\r\nHost: localhost\r\n\r\n").as_bytes());
        client.receive().json()["beans"].take()
    };
    assert_eq!(beans("?qry=Hadoop:name=NameNodeStatus,service=NameNode")[0]["State"], "active");
    let live = beans("?get=Hadoop:service=NameNode,name=FSNamesystemState::NumLiveDataNodes");
    assert_eq!(live[0]["NumLiveDataNodes"], 1);
    for (query, count) in [
        ("", 4),
        ("?qry=Hadoop:*", 4),
        ("?qry=*:service=NameNode,name=FS*", 2),
        ("?qry=Hadoop:name=*Node*Info,*", 1),
        ("?qry=Hadoop:service=NameNode", 0),
        ("?qry=java.lang:type=Memory", 0),
    ] {
        assert_eq!(beans(query).as_array().unwrap().len(), count, "{query}");
    }
}
