name = "task1"
server { enabled = true }
