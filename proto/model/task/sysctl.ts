// Classifies sysctl names, for managers and nodes.

/** Whether it belongs to a network namespace. Names use dots, or slashes if a component contains a dot. */
export function isNetworkSysctl(name: string): boolean {
  return /^net[./]/.test(name);
}
