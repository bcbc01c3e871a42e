"""Events for users: their subscriptions, the queue of each, and the attempts to deliver."""
