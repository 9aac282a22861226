// Follows the logs stream, and resumes it after a lost connection or a leader change.

import { useEffect, useRef, useState } from "preact/hooks";
import { EMPTY_LOG, type LogBuffer, withBatch } from "../../api/log-buffer.ts";
import type { LogStreams } from "../../api/logs.ts";
import type { Failure } from "../../api/protocol.ts";
import { openStream, useIsConnected } from "../connection/calls.ts";
import { isTemporary, retryDelayMs } from "./retry.ts";

export type LogState =
  | { readonly kind: "connecting" | "live" | "ended" }
  | { readonly kind: "interrupted" | "failed"; readonly error: Failure };

/** The parameters must not change: give the component a key. */
export function useLogs(params: LogStreams["logs"]["params"]): readonly [LogBuffer, LogState] {
  const isConnected = useIsConnected();
  const latest = useRef(EMPTY_LOG);
  const [buffer, setBuffer] = useState(EMPTY_LOG);
  const [state, setState] = useState<LogState>({ kind: "connecting" });
  const isOver = state.kind === "ended" || state.kind === "failed";
  useEffect(() => {
    if (!isConnected || isOver) return undefined;
    let stop: () => void;
    let failures = 0;
    const open = (): void => {
      const call = openStream("logs", params, {
        onItem: (batch) => {
          failures = 0;
          setBuffer((latest.current = withBatch(latest.current, batch)));
          setState({ kind: "live" });
        },
        onEnd: (error) => {
          if (error === undefined) setState({ kind: "ended" });
          else if (isTemporary(error)) {
            setState({ kind: "interrupted", error });
            const timer = setTimeout(open, retryDelayMs(failures++));
            stop = () => clearTimeout(timer);
          } else setState({ kind: "failed", error });
        },
      });
      call.send(latest.current.positions);
      stop = call.close;
    };
    open();
    return () => stop();
  }, [isConnected, isOver]);
  return [buffer, state];
}
