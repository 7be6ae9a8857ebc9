//! The condition that stands beside all advice which may bring servers into contact.
//!
//! A leader adds each server that gossip shows, and makes its log equal to its own. So a join, a restored address or a
//! `retry_join` erases the data of one side if the two sides are different groups of Raft. Gossip cannot show that.

use cluster_recovery::Product;

macro_rules! condition {
    ($group:literal, $program:literal) => {
        concat!(
            "connecting servers of one ",
            $group,
            " can lose data, so first check `",
            $program,
            " operator raft list-peers` on each side; ask `serfsnap doctor` instead if that shows two leaders or none, \
             or if a server was restored or recovered"
        )
    };
}

/// Returns what to check before servers of this product get into contact, without a capital and a full stop.
pub const fn condition(product: Product) -> &'static str {
    match product {
        Product::Nomad => condition!("region", "nomad"),
        _ => condition!("datacenter", "consul"),
    }
}
