"""The generated outage test: its plans, its faults, and the application that goes through them."""
