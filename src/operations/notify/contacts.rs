//! The contacts and groups of the configuration, for printed runbooks and kits.

use context::Context;
use recovery::runbook::show::ContactLine;

use crate::notify::Notifications;

/// The groups, then the contacts, that a runbook can name, with their contact details.
pub fn contact_list(context: &Context) -> Vec<ContactLine> {
    let Ok(notifications) = Notifications::open(context) else { return Vec::new() };
    let groups = notifications.config.groups.iter().map(|(name, group)| {
        let order_note = if group.is_on_call { ", one after the other" } else { "" };
        ContactLine { name: name.clone(), details: format!("{}{order_note}", group.members.join(", ")) }
    });
    let contacts = notifications.config.contacts.iter().map(|(name, contact)| {
        let phone = contact.phone.as_ref().map(|phone| format!("telephone {phone}"));
        let parts = [contact.full_name.clone(), phone, contact.email.clone()];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        ContactLine { name: name.clone(), details: parts.join(", ") }
    });
    groups.chain(contacts).collect()
}
