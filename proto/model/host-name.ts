// What a container may be called. The kernel takes anything; here it also stands in files that programs read line by line.

/** Letters, digits, '-', '_' and '.', 63 of them at most: any name of a service is one. */
export function isHostName(text: string): boolean {
  return /^[a-zA-Z0-9_][a-zA-Z0-9_.-]{0,62}$/.test(text);
}

/** Of a line for /etc/hosts: the word that stands for the address at which a container reaches its node. */
export const HOST_GATEWAY: RegExp = /^host-gateway(?=\s)/;
