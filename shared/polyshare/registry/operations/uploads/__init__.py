"""Uploads: clients send files directly to the store with signed URLs.

Each URL is signed with the declared checksum, so only the declared bytes are stored: the store checks them, or else
`store.staging` does. A URL for a part is only ever signed for one checksum. Small files can be sent in the registration
request, which saves two round trips.

The files of packs are checked here, before the asset is registered: see `domain.listing`.

Each upload has its own prefix. A file is reused only from an asset that the caller has read access to; any other file
is uploaded again. So a caller can't find out by its hash whether somebody else has a file.
"""
