//! Flags of etcd that Synod accepts, although they change nothing here. So the commands in existing
//! manifests, such as those of kubeadm, keep working.

use clap::Args;

/// The accepted flags. Each names what Synod does anyway, or a part of etcd that Synod lacks.
#[derive(Args)]
pub struct NoEffect {
    #[arg(long, hide = true, env = "ETCD_INITIAL_CLUSTER_STATE", value_parser = cluster_state)]
    initial_cluster_state: Option<String>,
}

fn cluster_state(text: &str) -> Result<String, String> {
    match text {
        "new" => Ok(text.into()),
        "existing" => Err("to join a running cluster, use --join with the URL of a member".into()),
        _ => Err("it must be new".into()),
    }
}
