//! A dashboard for Grafana, made from a table of its panels.

use serde_json::{Value, json};

/// Each panel's title, Grafana type, unit, expression and legend. There are two panels per row.
const PANELS: &[(&str, &str, &str, &str, &str)] = &[
    (
        "Problems",
        "stat",
        "short",
        "sum by (host, kind) (lifeboat_problem{host=~\"$host\"})",
        "{{host}} {{kind}}",
    ),
    ("Age of other hosts' status", "stat", "s", "time() - lifeboat_view_timestamp_seconds", "{{repository}}"),
    (
        "Age of the newest backup",
        "bargauge",
        "s",
        "time() - (lifeboat_backup_last_success_timestamp_seconds{host=~\"$host\"} > 0)",
        "{{host}} {{job_name}}",
    ),
    (
        "Age as a share of the RPO",
        "timeseries",
        "percentunit",
        "(time() - lifeboat_backup_last_success_timestamp_seconds{host=~\"$host\"}) \
         / lifeboat_rpo_objective_seconds",
        "{{host}} {{job_name}}",
    ),
    (
        "Size of sources",
        "timeseries",
        "bytes",
        "lifeboat_backup_source_bytes{host=~\"$host\"}",
        "{{host}} {{job_name}}",
    ),
    (
        "Changed files",
        "timeseries",
        "short",
        "lifeboat_backup_changed_files{host=~\"$host\"}",
        "{{host}} {{job_name}}",
    ),
    (
        "Duration of backups",
        "timeseries",
        "s",
        "lifeboat_backup_duration_seconds{host=~\"$host\"}",
        "{{host}} {{job_name}}",
    ),
    (
        "Stored by each backup",
        "timeseries",
        "bytes",
        "lifeboat_backup_stored_bytes{host=~\"$host\"}",
        "{{host}} {{job_name}}",
    ),
    ("Size of repositories", "timeseries", "bytes", "lifeboat_repository_stored_bytes", "{{repository}}"),
    ("Damaged objects", "stat", "short", "lifeboat_check_damaged_objects", "{{repository}}"),
    (
        "Objects that need or needed repair",
        "stat",
        "short",
        "lifeboat_repository_mended_objects",
        "{{repository}}",
    ),
    (
        "Recovery time in drills",
        "timeseries",
        "s",
        "lifeboat_drill_recovery_seconds{host=~\"$host\"}",
        "{{host}} {{job_name}}",
    ),
    (
        "Objects missing from replicas",
        "timeseries",
        "short",
        "lifeboat_replica_missing_objects",
        "{{repository}} {{replica}}",
    ),
];

/// The dashboard in Grafana's import format.
pub fn dashboard() -> Value {
    let source = json!({"type": "prometheus", "uid": "${datasource}"});
    let panels = PANELS.iter().enumerate().map(|(at, (title, kind, unit, expression, legend))| {
        json!({
            "id": at + 1,
            "title": title,
            "type": kind,
            "datasource": source,
            "gridPos": {"h": 8, "w": 12, "x": at % 2 * 12, "y": at / 2 * 8},
            "fieldConfig": {"defaults": {"unit": unit, "min": 0}, "overrides": []},
            "options": {},
            "targets": [{"refId": "A", "datasource": source, "expr": expression, "legendFormat": legend}],
        })
    });
    json!({
        "uid": "lifeboat",
        "title": "Lifeboat",
        "tags": ["backup"],
        "schemaVersion": 38,
        "version": 1,
        "editable": true,
        "refresh": "5m",
        "time": {"from": "now-30d", "to": "now"},
        "templating": {"list": [
            {"name": "datasource", "type": "datasource", "query": "prometheus", "label": "Data source"},
            {
                "name": "host",
                "type": "query",
                "label": "Host",
                "datasource": source,
                "query": {"query": "label_values(lifeboat_backup_last_success_timestamp_seconds, host)", "refId": "host"},
                "refresh": 2,
                "includeAll": true,
                "multi": true,
                "allValue": ".*",
                "current": {"text": "All", "value": "$__all"},
            },
        ]},
        "annotations": {"list": []},
        "panels": panels.collect::<Vec<_>>(),
    })
}
