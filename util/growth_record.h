/* The record that the single node of the drop-in container image has moved its
 * data to a cluster. `concordctl grow` writes it, and dropin/growth.c reads it.
 *
 * It is a text file next to the node's folder, with lines NAME=VALUE. A reader
 * skips names that it does not know. The record is empty if the data was moved
 * by hand, so that the cluster is unknown. */
#ifndef UTIL_GROWTH_RECORD_H
#define UTIL_GROWTH_RECORD_H

#define GROWTH_RECORD_SUFFIX ".cluster" /* after the path of the folder */

/* The names. The id of the cluster has 32 hexadecimal digits. The others are
 * the variables with which the gateway reaches that cluster. */
#define GROWTH_CLUSTER_ID "cluster_id"
#define GROWTH_ENDPOINTS "CONCORDKV_ENDPOINTS"
#define GROWTH_TLS "CONCORDKV_GATEWAY_TLS"
#define GROWTH_CACERT "CONCORDKV_CACERT"
#define GROWTH_CERT "CONCORDKV_CERT"
#define GROWTH_KEY "CONCORDKV_KEY"
#define GROWTH_TLS_NAME "CONCORDKV_TLS_NAME"

enum { GROWTH_RECORD_BYTES_MAX = 64 * 1024 };

#endif
