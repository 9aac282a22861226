// The limits that all gRPC transports share.

/** Enough for every message: images and logs are chunked, and a store transaction is at most 1.5 MiB. */
export const MESSAGE_BYTES_MAX = 4_194_304;

export const UNARY_TIMEOUT_MS = 60_000;
/** For calls that the server itself ends once they make no progress. */
export const LONG_TIMEOUT_MS = 86_400_000;
