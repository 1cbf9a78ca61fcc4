/* A beacon is a small file in which a server publishes its address and login
 * for concordctl. Only the server of the drop-in container image has one.
 * dropin/beacon.c writes it, and cli/local/beacon.c reads it.
 *
 * The server locks two of them while it runs:
 *
 *   in /dev/shm    for its own container: a named pipe with the mode 600, which
 *                  a reader copies with tee(2). So the password is in no file,
 *                  and disappears with the server
 *   in the volume  for other containers: an ordinary file, which every backup
 *                  tool can copy. It has no password
 *
 * The content is the fields below in their order. Each ends with a zero byte,
 * and is empty if it does not apply. A later release may only add fields. */
#ifndef UTIL_BEACON_H
#define UTIL_BEACON_H

/* The variable with the path of the volume. Without it, there are no beacons.
 */
#define BEACON_VOLUME "CONCORDCTL_VOLUME"
#define BEACON_MEMORY "/dev/shm"
/* The format takes a folder and a slot, a number from 1 to BEACON_SLOTS. The
 * dot hides it from a `cp` with a pattern. */
#define BEACON_PATH "%s/.concordkv.server%d"

enum { BEACON_SLOTS = 8, BEACON_BYTES_MAX = 32 * 1024 };

enum beacon_field {
    BEACON_CONTAINER,      /* the target of /proc/self/ns/mnt */
    BEACON_NETWORK,        /* the target of /proc/self/ns/net */
    BEACON_LOCAL_ADDRESS,  /* host:port in that network, or the path of a socket
                            */
    BEACON_REMOTE_ADDRESS, /* the same from another container */
    /* The endpoints of the cluster, if the server is a gateway. The remaining
     * fields are then those for that cluster. */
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
