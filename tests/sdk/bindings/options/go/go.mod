module options.invalid/oracle

go 1.19

require rukun.invalid/rukun v0.0.0

replace rukun.invalid/rukun => ../../../../../clients/go
