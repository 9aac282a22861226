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

/** Whether the path is the directory, or below it. */
export function isWithin(path: string, directory: string): boolean {
  const parent = cleanPath(directory);
  return parent === "/" || `${cleanPath(path)}/`.startsWith(`${parent}/`);
}
