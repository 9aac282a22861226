// A simulated manager's log, which goes to the trace without its timestamps.

import { type Logger, createLogger, silentLogger } from "../../proto/base/log.ts";

export function traceLogger(component: string, onLine: ((line: string) => void) | undefined): Logger {
  if (onLine === undefined) return silentLogger;
  const write = (line: string): void => onLine(line.slice(line.indexOf("Z ") + 2).trimEnd());
  return createLogger({ component, level: "debug", now: () => 0, write });
}
