name = "s1"
server { enabled = true }
