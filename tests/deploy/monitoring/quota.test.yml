# A quota that rejects every batch can stay far from its limit, so the diagnosis finds nothing.
rule_files: [../../../docs/monitoring/alerts.yml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - series: 'rukun_quota_rejected_total{job="rukun",instance="n1",prefix="batches/"}'
        values: 0+1x20
      - series: 'rukun_quota_rejected_total{job="rukun",instance="n1",prefix="once/"}'
        values: 0 0 0 0 1x16
    promql_expr_test:
      - expr: count by (prefix) (count_over_time(ALERTS{alertname="RukunQuotaFull",alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples:
          - labels: '{prefix="batches/"}'
            value: 1
