module concordkv/bench/loads

go 1.27.0
