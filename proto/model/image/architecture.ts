// Maps the kernel's architecture names ("x86_64") to the names that images use ("amd64").

const ALIASES: Readonly<Record<string, string>> = {
  x86_64: "amd64",
  "x86-64": "amd64",
  aarch64: "arm64",
  i386: "386",
  i686: "386",
  armhf: "arm",
  armel: "arm",
  armv7l: "arm",
};

/** Unknown names are only lowercased. */
export function normalizeArchitecture(name: string): string {
  const lower = name.toLowerCase();
  return Object.hasOwn(ALIASES, lower) ? (ALIASES[lower] ?? lower) : lower;
}
