"""Who the user is: sessions at an issuer, links for the browser, and signatures."""
