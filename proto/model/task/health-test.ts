// The form of a health check's test. Docker accepts any, and skips the check if it cannot run the test.

/** An empty test is valid, and means the image's. */
export function healthTestProblem([kind = "NONE", ...command]: readonly string[] = []): string | undefined {
  if (kind === "NONE" || (["CMD", "CMD-SHELL"].includes(kind) && command.length > 0)) return undefined;
  return 'the health check never runs: its test must be ["CMD", PROGRAM, ARG...] or ["CMD-SHELL", COMMAND]';
}
