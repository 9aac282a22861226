// Path rules for code that cannot import node:path.

/** The absolute path without ".", ".." and repeated or final slashes. It ignores symlinks, as Docker does. */
export function cleanPath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}
