// Runs a request with a single result when the user requests it.

import { useEffect, useRef, useState } from "preact/hooks";
import type { Streams } from "../../../api/calls.ts";
import type { ViewState } from "../../../api/protocol.ts";
import { openStream } from "../../connection/calls.ts";

export interface Request<K extends keyof Streams> extends ViewState<Streams[K]["item"]> {
  readonly isRunning: boolean;
  /** Cancels the previous run and discards its result. */
  readonly run: (params: Streams[K]["params"]) => void;
}

export function useRequest<K extends keyof Streams>(name: K): Request<K> {
  const [state, setState] = useState<Omit<Request<K>, "run">>({ isRunning: false });
  const close = useRef<(() => void) | undefined>(undefined);
  useEffect(() => () => close.current?.(), []);
  const run: Request<K>["run"] = (params) => {
    close.current?.();
    setState({ isRunning: true });
    close.current = openStream(name, params, {
      onItem: (value) => setState({ isRunning: false, value }),
      onEnd: (error) => setState((last) => ({ ...last, isRunning: false, error })),
    }).close;
  };
  return { ...state, run };
}
