// How a locked manager makes itself known. It has no TLS key, so it rejects each handshake with an alert that an unlocked
// one never sends. Invariant: anyone on the network can forge that, so it changes only what users are told.

/** A TLS record with the fatal alert access_denied (RFC 8446, section 6). */
export const LOCKED_ALERT: Uint8Array = Uint8Array.of(21, 3, 3, 0, 2, 2, 49);
/** The code of the error that a TLS client gets for it. */
export const LOCKED_CODE = "ERR_SSL_TLSV1_ALERT_ACCESS_DENIED";

export const LOCKED_MESSAGE = 'the manager is locked: run "tsswarm swarm unlock" on it';

export function unlockAdvice(host: string): string {
  return `run "tsswarm swarm unlock" on ${host}`;
}
