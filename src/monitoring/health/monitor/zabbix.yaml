# Lifeboat for Zabbix 6.0 and later: Data collection > Templates > Import.
zabbix_export:
  version: '6.0'
  date: '2026-01-01T00:00:00Z'
  groups:
    - uuid: 7df96b18c230490a9a0a9e2307226338
      name: Templates
  templates:
    - uuid: 5bc8fbbcbde540998164d8399f767c45
      template: Lifeboat
      name: Lifeboat
      groups:
        - name: Templates
      items:
        - uuid: d76d4330f1444beab0c11fdecb91ce37
          name: 'Lifeboat: status'
          type: TRAP
          key: lifeboat.status
          delay: '0'
          history: '0'
          trends: '0'
          value_type: TEXT
        - uuid: 87b0b125ec1d4da0a6eb8c9ebd69fe29
          name: 'Lifeboat: objectives are met'
          type: DEPENDENT
          key: lifeboat.is_met
          delay: '0'
          preprocessing:
            - type: JSONPATH
              parameters:
                - $.is_met
            - type: BOOL_TO_DECIMAL
              parameters:
                - ''
          master_item:
            key: lifeboat.status
          triggers:
            - uuid: 0d464138a6234255bfc1ea36f17fd374
              expression: 'nodata(/Lifeboat/lifeboat.is_met,1d)=1'
              name: 'Lifeboat: nothing was told for a day'
              priority: HIGH
        - uuid: 5f2dd97f1cfb40f6a827688de6a16a3b
          name: 'Lifeboat: problems'
          type: DEPENDENT
          key: lifeboat.problems
          delay: '0'
          trends: '0'
          value_type: TEXT
          preprocessing:
            - type: JSONPATH
              parameters:
                - $.problems
          master_item:
            key: lifeboat.status
        - uuid: 8c1b6f0e7a3d4e52b9f4a06d2c7e5b31
          name: 'Lifeboat: mended objects'
          type: DEPENDENT
          key: lifeboat.mended_objects
          delay: '0'
          preprocessing:
            - type: JSONPATH
              parameters:
                - '$.repositories[*].mended_objects.sum()'
              error_handler: DISCARD_VALUE
          master_item:
            key: lifeboat.status
      discovery_rules:
        # Every problem of `lifeboat status` belongs to one host, so these two triggers show all of them.
        - uuid: 1f0dc1aae3b9418d8d3e824c1b7c721f
          name: 'Lifeboat: hosts'
          type: DEPENDENT
          key: lifeboat.hosts
          delay: '0'
          item_prototypes:
            - uuid: 3d2b6732c8a24364af6675a470a62e43
              name: 'Lifeboat: {#HOST}: level of its worst problem'
              type: DEPENDENT
              key: 'lifeboat.host.level[{#HOST}]'
              delay: '0'
              preprocessing:
                - type: JSONPATH
                  parameters:
                    - "$.hosts[?(@.host == '{#HOST}')].level.first()"
                  # A host that was retired has no problem.
                  error_handler: CUSTOM_VALUE
                  error_handler_params: '0'
              master_item:
                key: lifeboat.status
            - uuid: 28401eec5bed473b8bf1cbd69c086e67
              name: 'Lifeboat: {#HOST}: problems'
              type: DEPENDENT
              key: 'lifeboat.host.text[{#HOST}]'
              delay: '0'
              trends: '0'
              value_type: TEXT
              preprocessing:
                - type: JSONPATH
                  parameters:
                    - "$.hosts[?(@.host == '{#HOST}')].text.first()"
                  error_handler: DISCARD_VALUE
              master_item:
                key: lifeboat.status
          trigger_prototypes:
            - uuid: b4fe501088c74dea9806bec6a739b71c
              expression: 'last(/Lifeboat/lifeboat.host.level[{#HOST}])=2 and length(last(/Lifeboat/lifeboat.host.text[{#HOST}]))>0'
              name: 'Lifeboat: {#HOST} is at risk'
              opdata: '{ITEM.LASTVALUE2}'
              priority: HIGH
            - uuid: 02d63690ee9d45bd8d901bff7f30d0a2
              expression: 'last(/Lifeboat/lifeboat.host.level[{#HOST}])=1 and length(last(/Lifeboat/lifeboat.host.text[{#HOST}]))>0'
              name: 'Lifeboat: {#HOST} needs attention'
              opdata: '{ITEM.LASTVALUE2}'
              priority: WARNING
          master_item:
            key: lifeboat.status
          lld_macro_paths:
            - lld_macro: '{#HOST}'
              path: $.host
          preprocessing:
            - type: JSONPATH
              parameters:
                - $.hosts
        - uuid: 617959ce3f1f45a89e5271007814e8a2
          name: 'Lifeboat: jobs'
          type: DEPENDENT
          key: lifeboat.jobs
          delay: '0'
          item_prototypes:
            - uuid: 3fd4235992ed4f459a1afe878b33e968
              name: 'Lifeboat: {#JOB} on {#HOST}: newest backup'
              type: DEPENDENT
              key: 'lifeboat.backed_up[{#HOST},{#JOB}]'
              delay: '0'
              units: unixtime
              preprocessing:
                - type: JSONPATH
                  parameters:
                    - "$.jobs[?(@.job == '{#JOB}' && @.host == '{#HOST}')].backed_up[0].first()"
                  error_handler: DISCARD_VALUE
              master_item:
                key: lifeboat.status
            - uuid: 687c966c377b4aa2bb2edb20035b7399
              name: 'Lifeboat: {#JOB} on {#HOST}: exit status of the last backup'
              type: DEPENDENT
              key: 'lifeboat.exit_status[{#HOST},{#JOB}]'
              delay: '0'
              preprocessing:
                - type: JSONPATH
                  parameters:
                    - "$.jobs[?(@.job == '{#JOB}' && @.host == '{#HOST}')].last_attempt.exit_status.first()"
                  error_handler: DISCARD_VALUE
              master_item:
                key: lifeboat.status
            - uuid: c30d8b7628db425ea3b229f1c4069545
              name: 'Lifeboat: {#JOB} on {#HOST}: size'
              type: DEPENDENT
              key: 'lifeboat.source_bytes[{#HOST},{#JOB}]'
              delay: '0'
              units: B
              preprocessing:
                - type: JSONPATH
                  parameters:
                    - "$.jobs[?(@.job == '{#JOB}' && @.host == '{#HOST}')].figures.source_bytes.first()"
                  error_handler: DISCARD_VALUE
              master_item:
                key: lifeboat.status
            - uuid: 9e30691c238642ea926a1e48cc11d357
              name: 'Lifeboat: {#JOB} on {#HOST}: changed files'
              type: DEPENDENT
              key: 'lifeboat.changed_files[{#HOST},{#JOB}]'
              delay: '0'
              preprocessing:
                - type: JSONPATH
                  parameters:
                    - "$.jobs[?(@.job == '{#JOB}' && @.host == '{#HOST}')].figures.changed_files.first()"
                  error_handler: DISCARD_VALUE
              master_item:
                key: lifeboat.status
            - uuid: 21da8978206f4c66b1e0c07e9e115e4b
              name: 'Lifeboat: {#JOB} on {#HOST}: recovery time in the last drill'
              type: DEPENDENT
              key: 'lifeboat.recovery_seconds[{#HOST},{#JOB}]'
              delay: '0'
              value_type: FLOAT
              units: s
              preprocessing:
                - type: JSONPATH
                  parameters:
                    - "$.jobs[?(@.job == '{#JOB}' && @.host == '{#HOST}')].recovery_seconds.first()"
                  error_handler: DISCARD_VALUE
              master_item:
                key: lifeboat.status
          master_item:
            key: lifeboat.status
          lld_macro_paths:
            - lld_macro: '{#HOST}'
              path: $.host
            - lld_macro: '{#JOB}'
              path: $.job
          preprocessing:
            - type: JSONPATH
              parameters:
                - $.jobs
