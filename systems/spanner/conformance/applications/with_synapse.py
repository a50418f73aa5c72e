"""Lets Synapse migrate its schema, and its users chat concurrently and search their messages."""

import json
import os
import secrets
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import requests
from servers import database, free_port, server

USERS = [f"user{number}" for number in range(4)]
MESSAGES = 5
PORT = free_port()
URL = f"http://127.0.0.1:{PORT}"
NO_LIMIT = {"per_second": 1000, "burst_count": 1000}
# Synapse listens only on the loopback, and calls no other host.
CONFIGURATION = {
    "server_name": "localhost",
    "listeners": [
        {
            "port": PORT,
            "type": "http",
            "bind_addresses": ["127.0.0.1"],
            "resources": [{"names": ["client"]}],
        }
    ],
    # Synapse asks for the locale C. C.UTF-8 sorts in the same way.
    "database": {"name": "psycopg2", "allow_unsafe_locale": True, "args": {"dbname": "synapse"}},
    "report_stats": False,
    "trusted_key_servers": [],
    "federation_domain_whitelist": [],
    "signing_key_path": "signing.key",
    "macaroon_secret_key": secrets.token_hex(12),
    "enable_registration": True,
    "enable_registration_without_verification": True,
    "bcrypt_rounds": 4,
    "user_directory": {"search_all_users": True},
    "background_updates": {"sleep_enabled": False},
    "rc_message": NO_LIMIT,
    "rc_registration": NO_LIMIT,
}
COMMAND = [f"{os.environ['INSTALLED']}/bin/synapse_homeserver", "--config-path=homeserver.yaml"]
DATABASE_OPTIONS = "ENCODING 'UTF8' LC_COLLATE 'C' TEMPLATE template0"


def call(token: str, method: str, path: str, **body):
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    url = f"{URL}/_matrix/client/v3/{path}"
    response = requests.request(method, url, json=body, headers=headers)
    assert response.ok, f"{method} {path}: {response.status_code} {response.text}"
    return response.json()


def register(name: str) -> str:
    user = {"username": name, "password": secrets.token_hex(12), "auth": {"type": "m.login.dummy"}}
    return call("", "POST", "register", **user)["access_token"]


def chat(token: str, room: str) -> None:
    call(token, "POST", f"join/{room}")
    for number in range(MESSAGES):
        text = f"The {'cats are sleeping' if number == 0 else 'dog barks'} in room {number}"
        path = f"rooms/{room}/send/m.room.message/{number}"
        event = call(token, "PUT", path, msgtype="m.text", body=text)["event_id"]
        call(token, "POST", f"rooms/{room}/receipt/m.read/{event}")
        call(token, "GET", "sync")


def check_no_errors(log: Path) -> None:
    errors = [line for line in log.read_text().splitlines() if " - ERROR - " in line]
    assert not errors, errors


def main() -> None:
    Path("homeserver.yaml").write_text(json.dumps(CONFIGURATION))
    subprocess.run([*COMMAND, "--generate-keys"], check=True)
    with database("synapse", DATABASE_OPTIONS) as sql, server(COMMAND, f"{URL}/health") as log:
        while sql.execute("SELECT count(*) FROM background_updates").fetchone() != (0,):
            check_no_errors(log)
            time.sleep(0.5)
        tokens = [register(name) for name in USERS]
        room = call(tokens[0], "POST", "createRoom", preset="public_chat", name="Pets")["room_id"]
        with ThreadPoolExecutor(len(USERS)) as pool:
            list(pool.map(lambda token: chat(token, room), tokens))
        events = call(tokens[1], "GET", f"rooms/{room}/messages?dir=b&limit=100")["chunk"]
        assert sum(it["type"] == "m.room.message" for it in events) == len(USERS) * MESSAGES
        query = {"room_events": {"search_term": "cat sleeps", "order_by": "rank"}}
        found = call(tokens[2], "POST", "search", search_categories=query)["search_categories"]
        assert found["room_events"]["count"] == len(USERS), found
        assert sorted(found["room_events"]["highlights"]) == ["cats", "sleeping"], found
        people = call(tokens[0], "POST", "user_directory/search", search_term="user3")["results"]
        assert [it["user_id"] for it in people] == ["@user3:localhost"], people
        call(tokens[3], "POST", f"rooms/{room}/leave")
        check_no_errors(log)
    print(f"{len(USERS)} users chat concurrently, and find their messages")


main()
