// Validates container hostnames. The kernel accepts anything, but the name is also written to line-based files.

/** Whether a container can have this hostname. */
export function isKernelHostName(text: string): boolean {
  return Buffer.byteLength(text) <= 64 && !/\p{Cc}/u.test(text);
}

/** Whether it is also a name for DNS: up to 63 letters, digits, '-', '_' and '.', so every service name is one. */
export function isHostName(text: string): boolean {
  return /^[a-zA-Z0-9_][a-zA-Z0-9_.-]{0,62}$/.test(text);
}

/** Matches an /etc/hosts entry whose address is the placeholder for the container's node. */
export const HOST_GATEWAY: RegExp = /^host-gateway(?=\s)/;
