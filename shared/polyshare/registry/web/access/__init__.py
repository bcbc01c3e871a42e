"""Authentication of users and of the senders of events, and the limits on their requests."""
