//! Lists, raises and disarms alarms.
//!
//! Alarms have three sources. A client raises one for all members, and it lasts until a client
//! disarms it. The leader raises CORRUPT for a member whose state differs. A node that lacks space
//! has NOSPACE by itself, until there is space again.

use std::collections::BTreeSet;
use std::time::Duration;

use api::etcd::Error;
use api::etcd::etcdserverpb::alarm_request::AlarmAction;
use api::etcd::etcdserverpb::{AlarmMember, AlarmRequest, AlarmType};
use model::NodeId;
use replica::MemberChange;
use store::etcd::{Alarm, AlarmKind, Command, Reply};
use tokio::time::{sleep, timeout};
use tonic::Status;

use crate::clients::shared::EtcdService;

/// The time that the other members have to apply a change of the alarms before its response, and
/// the interval at which they are asked. They usually need one message delay.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(1);
const SPREAD_CHECK_INTERVAL: Duration = Duration::from_millis(5);

impl EtcdService {
    /// Executes a request, and returns the alarms that it has listed, raised or disarmed.
    pub(crate) async fn execute_alarm(
        &self,
        request: AlarmRequest,
    ) -> Result<Vec<AlarmMember>, Status> {
        let kind = match AlarmType::try_from(request.alarm) {
            Ok(AlarmType::None) => None,
            Ok(AlarmType::Nospace) => Some(AlarmKind::NoSpace),
            Ok(AlarmType::Corrupt) => Some(AlarmKind::Corrupt),
            Err(_) => return Err(Status::invalid_argument("etcdserver: unknown type of alarm")),
        };
        // Operators also ask a node without a leader why it is unhealthy.
        if self.status.leader().is_some() {
            self.revision().await?;
        }
        let (member, mut alarms) = (request.member_id, self.alarms());
        alarms.retain(|alarm| kind.is_none_or(|kind| alarm.kind == kind));
        let alarms = match request.action() {
            AlarmAction::Get => alarms.into_iter().collect(),
            AlarmAction::Activate => match kind {
                Some(kind) => vec![self.raise(Alarm { kind, member }).await?],
                None => Vec::new(),
            },
            AlarmAction::Deactivate => self.disarm(alarms, member).await?,
        };
        Ok(alarms.into_iter().map(alarm_member).collect())
    }

    /// Returns the alarms as the errors of a status.
    pub(crate) fn alarm_texts(&self) -> impl Iterator<Item = String> {
        self.alarms().into_iter().map(|Alarm { kind, member }| match member {
            0 => format!("alarm:{kind}"),
            _ => format!("memberID:{member} alarm:{kind}"),
        })
    }

    /// Returns the alarms from all three sources.
    pub(crate) fn alarms(&self) -> BTreeSet<Alarm> {
        let alarm = |kind, node| Alarm { kind, member: self.config.member_id(node) };
        let mut alarms = self.status.raised_alarms();
        alarms
            .extend(self.status.lacks_space().then(|| alarm(AlarmKind::NoSpace, self.config.me())));
        let directory = self.status.directory();
        let corrupt = directory.members().filter(|(node, _)| directory.is_corrupt(*node));
        alarms.extend(corrupt.map(|(node, _)| alarm(AlarmKind::Corrupt, node)));
        alarms
    }

    async fn raise(&self, alarm: Alarm) -> Result<Alarm, Status> {
        let node = self.markable_node(alarm);
        let command = match node.filter(|node| self.status.directory().get(*node).is_some()) {
            Some(node) if alarm.kind == AlarmKind::Corrupt => {
                Command::Member(MemberChange::MarkCorrupt(node))
            }
            _ => alarm.raise(),
        };
        self.change_alarms(command).await?;
        self.wait_for_members().await;
        Ok(alarm)
    }

    /// Disarms those of `alarms` that are about a member, and returns them. The id 0 also stands
    /// for the alarms that the cluster has raised itself.
    async fn disarm(&self, alarms: BTreeSet<Alarm>, member: u64) -> Result<Vec<Alarm>, Status> {
        let (raised, mut disarmed) = (self.status.raised_alarms(), Vec::new());
        for alarm in alarms {
            let is_raised = raised.contains(&alarm);
            if alarm.member != member && (member != 0 || is_raised) {
                continue;
            }
            if is_raised {
                self.change_alarms(alarm.disarm()).await?;
            }
            match (alarm.kind, self.config.node(alarm.member)) {
                (AlarmKind::Corrupt, node) if self.markable_node(alarm).is_some() => {
                    self.change_alarms(Command::Member(MemberChange::ClearCorrupt(node))).await?;
                }
                (AlarmKind::NoSpace, node) if node == Some(self.config.me()) => {
                    self.status.set_refused(false);
                }
                _ => {}
            }
            disarmed.push(alarm);
        }
        self.wait_for_members().await;
        Ok(disarmed)
    }

    /// Returns the node of an alarm, unless the order lets no member mark another one as corrupt.
    fn markable_node(&self, alarm: Alarm) -> Option<NodeId> {
        self.config.node(alarm.member).filter(|_| !self.order().is_byzantine())
    }

    async fn change_alarms(&self, command: Command) -> Result<(), Status> {
        match self.update(command).await? {
            Reply::Refused(error) => Err(Error::Refused(error).into()),
            _ => Ok(()),
        }
    }

    /// Waits a short time until the connected members have applied what this node has. Each member
    /// refuses writes by its own state, and the client may turn to any of them next.
    async fn wait_for_members(&self) {
        let slot = self.status.applied_slot();
        let all = async {
            for node in self.status.connected().into_iter().filter(|it| *it != self.config.me()) {
                while self.applied_slot_of(node).await.is_some_and(|applied| applied < slot) {
                    sleep(SPREAD_CHECK_INTERVAL).await;
                }
            }
        };
        _ = timeout(SPREAD_TIMEOUT, all).await; // A member that lags applies the change later.
    }
}

fn alarm_member(alarm: Alarm) -> AlarmMember {
    let kind = match alarm.kind {
        AlarmKind::NoSpace => AlarmType::Nospace,
        AlarmKind::Corrupt => AlarmType::Corrupt,
    };
    AlarmMember { member_id: alarm.member, alarm: kind as i32 }
}
