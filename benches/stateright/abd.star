experiment(title = "ABD with two clients", protocol = python("abd_model.py"), parameters = [count("peers", 5)], topology = full())
