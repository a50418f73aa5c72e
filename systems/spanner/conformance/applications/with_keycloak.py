"""Lets Keycloak migrate its schema, and then create users concurrently and log them in."""

import os
import secrets
from concurrent.futures import ThreadPoolExecutor

import requests
from servers import database, free_port, server

USERS = 48
CLIENTS = 8
PASSWORD = secrets.token_hex(12)
PORT = free_port()
URL = f"http://127.0.0.1:{PORT}"
# With a local cache, Keycloak looks for no other member of a cluster.
COMMAND = [
    f"{os.environ['INSTALLED']}/server/bin/kc.sh",
    "start",
    "--optimized",
    "--cache=local",
    "--hostname-strict=false",
    "--http-enabled=true",
    "--http-host=127.0.0.1",
    f"--http-port={PORT}",
    f"--db-url=jdbc:postgresql://127.0.0.1:{os.environ['PGPORT']}/keycloak",
    "--db-username=postgres",
    "--bootstrap-admin-username=admin",
    f"--bootstrap-admin-password={PASSWORD}",
]


def log_in(realm: str, user: str) -> str:
    form = {"grant_type": "password", "client_id": "admin-cli"}
    form |= {"username": user, "password": PASSWORD}
    response = requests.post(f"{URL}/realms/{realm}/protocol/openid-connect/token", form)
    assert response.ok, f"{user}: {response.text}"
    return response.json()["access_token"]


def call(token: str, method: str, path: str, body=None) -> requests.Response:
    headers = {"Authorization": f"Bearer {token}"}
    response = requests.request(method, f"{URL}/admin/realms{path}", json=body, headers=headers)
    assert response.ok, f"{method} {path}: {response.status_code} {response.text}"
    return response


def sign_up(token: str, number: int) -> None:
    name = f"user{number}"
    user = {"username": name, "enabled": True, "groups": ["staff"], "email": f"{name}@example.org"}
    user |= {"firstName": "User", "lastName": str(number)}
    user["credentials"] = [{"type": "password", "value": PASSWORD}]
    call(token, "POST", "/shop/users", user)
    log_in("shop", name)


def main() -> None:
    variables = os.environ | {"JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1"}
    with database("keycloak") as sql, server(COMMAND, f"{URL}/realms/master", variables) as log:
        call(log_in("master", "admin"), "PUT", "/master", {"accessTokenLifespan": 3600})
        call(log_in("master", "admin"), "POST", "", {"realm": "shop", "enabled": True})
        token = log_in("master", "admin")
        call(token, "POST", "/shop/groups", {"name": "staff"})
        with ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(lambda number: sign_up(token, number), range(USERS)))
        (group,) = call(token, "GET", "/shop/groups").json()
        assert len(call(token, "GET", f"/shop/groups/{group['id']}/members").json()) == USERS
        found = call(token, "GET", "/shop/users?search=user4").json()
        assert len(found) == 9, found
        call(token, "DELETE", f"/shop/users/{found[0]['id']}")
        assert call(token, "GET", "/shop/users/count").json() == USERS - 1
        call(token, "DELETE", "/shop")
        assert sql.execute("SELECT username FROM user_entity").fetchall() == [("admin",)]
        errors = [line for line in log.read_text().splitlines() if " ERROR " in line]
        assert not errors, errors
    print(f"{USERS} users are created by {CLIENTS} clients, and log in")


main()
