//! Describes a drill's copy of containers that compose does not create, isolated as `isolated` does it for the others.

use std::collections::BTreeSet;

use machine::container::inspected::Endpoint;
use machine::container::record::ProjectRecord;
use machine::container::recreate::{IsolatedCopy, NewContainer};
use machine::model::containers::Container;

use crate::drill::project::isolated::{
    ComposeSandbox, IsolatedCompose, copy_mounts, network_owner, shared_endpoints,
};
use crate::rescue::project::steps::ComposeCommands;

/// The containers to create, in order, and the names of the networks that only they use. `isolated` gets their mounts.
pub(crate) fn containers(
    record: &ProjectRecord,
    steps: &ComposeCommands<'_>,
    sandbox: &ComposeSandbox<'_>,
    isolated: &mut IsolatedCompose,
) -> (Vec<NewContainer>, BTreeSet<String>) {
    let (mut containers, mut networks) = (Vec::new(), BTreeSet::new());
    for container in record.in_start_order() {
        let (binds, tmpfs) = copy_mounts(container, record, sandbox, isolated);
        let (network_mode, endpoints) = match network_owner(container, record) {
            Some(Some(owner)) => (format!("container:{}", steps.name_of(owner)), Vec::new()),
            Some(None) => ("none".into(), Vec::new()),
            None => {
                let shared = shared_endpoints(container, record, sandbox);
                let mut endpoints = own_endpoints(container, record, steps, sandbox, shared.is_empty());
                networks.extend(endpoints.iter().map(|endpoint| endpoint.network.clone()));
                endpoints.extend(shared.into_iter().map(|(_, endpoint)| endpoint));
                (endpoints[0].network.clone(), endpoints)
            }
        };
        let (name, label) = (steps.name_of(container), sandbox.label.to_owned());
        containers.push(NewContainer {
            name: container.name.clone(),
            image: steps.image_of(container).to_owned(),
            copy: Some(IsolatedCopy { name, label, binds, tmpfs, network_mode, endpoints }),
        });
    }
    (containers, networks)
}

/// Its connections to the networks that no other project of the drill uses. With `needs_one`, there is at least one.
fn own_endpoints(
    container: &Container,
    record: &ProjectRecord,
    steps: &ComposeCommands<'_>,
    sandbox: &ComposeSandbox<'_>,
    needs_one: bool,
) -> Vec<Endpoint> {
    let mut originals = record.endpoints_of(container);
    originals.retain(|one| sandbox.group.is_none_or(|group| group.shared(&one.network).is_none()));
    if originals.is_empty() && needs_one {
        originals.push(Endpoint { network: "bridge".into(), ..Endpoint::default() });
    }
    let copy = |original: Endpoint| Endpoint {
        network: steps.prefixed(&original.network),
        aliases: [original.aliases, vec![container.name.clone()]].concat(),
        ..Endpoint::default()
    };
    originals.into_iter().map(copy).collect()
}
