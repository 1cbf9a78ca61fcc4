#!/bin/sh
# The files that the packages install in /etc/default never change, not even in a comment.
# Operators edit them, so dpkg would stop the upgrade and offer to replace their settings.
set -eu
sha256sum -c <<SUMS
7f63493d736074d42936f89d456803f327211216398b370d52936fafbe977e3c  debian/default/concordkv-backup
db9b0387e88042de9c99fa7d9c93694d497f2cc51f6b93b064c0fb4a3c054b6b  debian/concordkv-gateway.default
700432bd3cf29f430b5d261e87f6a507eeb98ad5d248ac2cc9f1ed9c223ba07f  debian/concordkv.default
SUMS
