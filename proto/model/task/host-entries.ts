// The form of a service's entries for /etc/hosts. Docker accepts one of a single word, which defines no name.

export function isNameless(hostEntry: string): boolean {
  return !/\S\s+\S/.test(hostEntry);
}

export function namelessText(hostEntry: string): string {
  return `host entry ${JSON.stringify(hostEntry)} has no effect: it must be "IP NAME [NAME...]"`;
}
