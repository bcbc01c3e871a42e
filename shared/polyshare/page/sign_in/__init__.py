"""Signing in to the page: sessions, one-time codes, and the flow with an OpenID Connect issuer."""
