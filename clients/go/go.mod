module rukun.invalid/rukun

go 1.19
