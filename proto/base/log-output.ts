// The output of a long-running process's log, which must not end the process when it fails.

/**
 * Returns a function that writes to stderr. A line that cannot be written, such as to a full disk or a closed pipe, is
 * dropped. Node keeps the standard streams usable after an error, so later lines appear once the cause is gone.
 */
export function openLogOutput(): (line: string) => void {
  let hasFailed = false;
  process.stdout.on("error", () => undefined);
  process.stderr.on("error", () => (hasFailed = true));
  return (line) => {
    // The last line before the failure may be incomplete.
    const text = hasFailed ? `\n${line}` : line;
    hasFailed = false;
    process.stderr.write(text);
  };
}
