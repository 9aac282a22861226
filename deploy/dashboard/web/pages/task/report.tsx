// Follows a report from a task's node, and opens it again after a temporary failure.

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { truncateLines } from "../../../../../proto/base/text.ts";
import type { ViewState } from "../../../api/protocol.ts";
import type { TaskStreams } from "../../../api/task.ts";
import { openStream, useIsConnected } from "../../connection/calls.ts";
import { isTemporary, retryDelayMs } from "../../logs/retry.ts";
import { Notice } from "../../ui/status.tsx";

const WARNINGS_MAX = 5;

export function useReport<K extends "taskHealth" | "taskCapsule">(
  name: K,
  id: string,
): ViewState<TaskStreams[K]["item"]> {
  const isConnected = useIsConnected();
  const [state, setState] = useState<ViewState<TaskStreams[K]["item"]>>({});
  useEffect(() => {
    if (!isConnected) return undefined;
    let stop: () => void;
    let failures = 0;
    const open = (): void => {
      stop = openStream(
        name,
        { id },
        {
          onItem: (value) => setState({ value }),
          onEnd: (error) => {
            if (error === undefined) return;
            setState(({ value }) => ({ value, error }));
            if (!isTemporary(error)) return;
            const timer = setTimeout(open, retryDelayMs(failures++));
            stop = () => clearTimeout(timer);
          },
        },
      ).close;
    };
    open();
    return () => stop();
  }, [name, id, isConnected]);
  return state;
}

export function Warnings({ warnings }: { readonly warnings: readonly string[] }): VNode | null {
  if (warnings.length === 0) return null;
  return <Notice tone="warning">{truncateLines(warnings, WARNINGS_MAX).join("\n")}</Notice>;
}
