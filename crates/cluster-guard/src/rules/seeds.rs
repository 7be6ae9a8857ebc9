//! The rules for an address that the configuration of a client names.

use core::net::SocketAddr;

use super::identity::recorded;
use super::{Sides, Trust};
use crate::{Member, Reason, Status};

impl Sides<'_> {
    /// Checks the answer of a configured address, which has an alive server.
    ///
    /// The configuration vouches for servers that the record does not know. The old address of a known server says
    /// nothing about the cluster to which it may have moved, so it is judged like any missing node.
    pub(crate) fn check_seed(self, addr: SocketAddr) -> Result<Trust, Reason> {
        self.check_area()?;
        self.check_conflicts()?;
        if self.list.own().is_some_and(|own| self.is_vouched(&own.area)) {
            return Ok(Trust::Vouched);
        }
        let status =
            |server: &Member| recorded(self.pool, self.record, server).map(|node| node.status);
        let stranger = |server: &Member| Reason::Stranger { member: server.name.clone() };
        if let Some(gone) = self.there.servers().find(|server| status(server) == Some(Status::Gone))
        {
            return Err(stranger(gone));
        }
        let is_new = |server: &Member| status(server).is_none();
        let names_new_server =
            self.there.servers().any(|server| server.addr == addr && is_new(server));
        let lacks_none =
            self.record.servers().all(|node| !node.is_expected() || self.runs_there(node));
        if names_new_server || lacks_none || self.there.servers().all(is_new) {
            return Ok(Trust::Configured);
        }
        self.strangers().next().map_or(Ok(Trust::Known), |server| Err(stranger(server)))
    }
}
