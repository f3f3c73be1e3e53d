//! HTML reports start with their verdict, and claim only the compliance controls that were met.

use engine::base::time::Timestamp;
use recovery::drill::report::report;
use recovery::record::RecoveryRecord;
use recovery::rescue::record::{ComparedTotals, JobRecovery, RecoveryVerdict};

use crate::kit::Site;

/// The controls that a page claims.
fn claimed(page: &str) -> Vec<&'static str> {
    let part = page.split_once("What this report is evidence for").unwrap().1.split("<h2").next().unwrap();
    ["SOC", "ISO", "NIST", "DORA"].into_iter().filter(|name| part.contains(name)).collect()
}

#[test]
fn a_report_claims_a_control_only_if_the_drill_has_met_it() {
    type Change = fn(&mut RecoveryRecord);
    let cases: [(Change, &[&str], &str); 6] = [
        (|_| {}, &["SOC", "ISO", "NIST", "DORA"], "good"),
        (|drill| drill.elsewhere.clear(), &["SOC", "ISO"], "good"),
        (|drill| drill.jobs[0].is_sample = true, &["ISO", "NIST"], "good"),
        (|drill| drill.jobs[0].rto_wanted_seconds = None, &["SOC", "ISO", "NIST"], "good"),
        (|drill| drill.jobs[0].rpo_seconds = 61, &["SOC", "ISO", "NIST"], "bad"),
        (
            |drill| drill.jobs[0].report(RecoveryVerdict::Damage, "files", "/a", "it is missing"),
            &["ISO"],
            "bad",
        ),
    ];
    for (change, expected, tone) in cases {
        let one = JobRecovery {
            name: "web1/home".into(),
            compared: ComparedTotals { files: 1, ..ComparedTotals::default() },
            rpo_wanted_seconds: Some(60),
            rto_wanted_seconds: Some(60),
            ..JobRecovery::default()
        };
        let mut drill = RecoveryRecord {
            elsewhere: vec![one.name.clone()],
            jobs: vec![one],
            ..RecoveryRecord::default()
        };
        change(&mut drill);
        drill.conclude("anna", Timestamp::default());
        let page = report(&drill, "").html();
        assert_eq!(claimed(&page), expected);
        assert!(page.contains(&format!("</h1>\n<div class=\"verdict {tone}\">")), "{page}");
    }
}

#[test]
fn a_drill_on_the_source_machine_claims_no_other_platform_regardless_of_the_host_name() {
    let site = Site::new();
    site.ok(&["backup", "--all"]);
    site.ok(&["drill", "--rto", "1h", "--rpo", "1h"]);
    let page = site.ok(&["drill", "report", "--format", "html"]).stdout;
    assert_eq!(claimed(&page), ["SOC", "ISO"]);
    assert!(!page.contains("another platform") && page.matches("class=\"track\"").count() == 4, "{page}");
    // The legend lists only what is drawn.
    let status = site.run(&["status", "--html"]).stdout;
    assert!(status.contains("Ringed") && !status.contains("The line") && !status.contains("<polyline"));
}
