experiment(title = "ABD with two clients", protocol = python("abd.py"), parameters = [count("peers", 5)], topology = full())
