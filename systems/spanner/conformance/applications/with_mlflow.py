"""Tracks runs and registers models in MLflow's SQL store, which migrates itself with Alembic."""

import os
from concurrent.futures import ThreadPoolExecutor

os.environ["MLFLOW_DISABLE_TELEMETRY"] = "true"

from alembic import command
from mlflow import MlflowClient
from mlflow.store.db.utils import _get_alembic_config

URL = f"postgresql+psycopg://postgres@127.0.0.1:{os.environ['PGPORT']}/postgres"
RUNS = 8
STEPS = 5


def train(client: MlflowClient, experiment: str, depth: int) -> str:
    run = client.create_run(experiment, tags={"team": "ab"[depth % 2]}).info.run_id
    client.log_param(run, "depth", depth)
    for step in range(STEPS):
        client.log_metric(run, "score", depth + step / 10, step=step)
    client.log_metric(run, "loss", float("nan"))
    client.set_terminated(run)
    return run


def main() -> None:
    client = MlflowClient(URL, URL)
    experiment = client.create_experiment("trees")
    with ThreadPoolExecutor(4) as pool:
        runs = list(pool.map(lambda depth: train(client, experiment, depth), range(RUNS)))
    condition = "metrics.score > 2 and tags.team = 'a' and params.depth != '4'"
    found = client.search_runs([experiment], condition, order_by=["metrics.score DESC"])
    assert [run.info.run_id for run in found] == [runs[6], runs[2]]
    assert [it.step for it in client.get_metric_history(runs[0], "score")] == list(range(STEPS))
    client.delete_run(runs[0])
    assert len(client.search_runs([experiment])) == RUNS - 1

    client.create_registered_model("tree", tags={"kind": "forest"})
    for run in runs[1:4]:
        client.create_model_version("tree", f"models/{run}", run)
    client.set_registered_model_alias("tree", "best", "2")
    client.rename_registered_model("tree", "oak")
    assert client.get_model_version_by_alias("oak", "best").run_id == runs[2]
    assert len(client.search_model_versions("name ILIKE 'O%'")) == 3
    assert [it.name for it in client.search_registered_models("tags.kind = 'forest'")] == ["oak"]

    # MLflow has no command that migrates back.
    command.downgrade(_get_alembic_config(URL), "-1")
    command.upgrade(_get_alembic_config(URL), "head")
    assert client.get_run(runs[7]).data.metrics["score"] == 7.4
    client.delete_registered_model("oak")
    client.delete_experiment(experiment)
    assert [it.name for it in client.search_experiments()] == ["Default"]
    print(f"{RUNS} concurrent runs are tracked, found and registered")


main()
