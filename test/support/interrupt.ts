// Cleans up after a test file that is interrupted.

/**
 * Runs `cleanUp` on the first SIGINT or SIGTERM, then exits. Later signals are ignored, because one Ctrl-C arrives
 * twice: from the terminal, and again as SIGTERM from the test runner.
 */
export function onInterrupt(cleanUp: () => Promise<void> | void): void {
  let isInterrupted = false;
  const handle = async (): Promise<void> => {
    if (isInterrupted) return;
    isInterrupted = true;
    await cleanUp();
    process.exit(1);
  };
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => void handle());
}
