/* A beacon tells concordctl how to reach the server of the image that replaces
 * Redis. dropin/beacon.c writes it, and cli/local/beacon.c reads it.
 *
 * It is a named pipe with the mode 600 in the volume. The server keeps the pipe
 * open, and a reader copies its content with tee(2). So a password never gets
 * to the disk, and the beacon of a server that has exited is empty.
 *
 * The content is the fields below in their order. Each ends with a zero byte,
 * and is empty if it does not apply. A later release may only add fields. */
#ifndef UTIL_BEACON_H
#define UTIL_BEACON_H

/* The variable with the path of the volume. Without it, there are no beacons.
 */
#define BEACON_VOLUME "CONCORDCTL_VOLUME"
/* From a folder and a slot. The dot hides it from a `cp` with a pattern. */
#define BEACON_PATH "%s/.concordkv.server%d"

enum { BEACON_SLOTS = 8, BEACON_BYTES_MAX = 32 * 1024 };

enum beacon_field {
    BEACON_CONTAINER, /* the target of /proc/self/ns/mnt */
    BEACON_NETWORK,   /* the target of /proc/self/ns/net */
    BEACON_NEAR,      /* host:port in that network, or the path of a socket */
    BEACON_FAR,       /* the same from another container */
    /* Of a gateway. The remaining fields are then those for its cluster. */
    BEACON_ENDPOINTS,
    BEACON_USER,
    BEACON_PASSWORD,
    BEACON_PASSWORD_FILE,
    BEACON_TLS, /* "yes": use TLS even without the following fields */
    BEACON_CACERT,
    BEACON_CERT,
    BEACON_KEY,
    BEACON_TLS_NAME,
    N_BEACON_FIELDS
};

#endif
