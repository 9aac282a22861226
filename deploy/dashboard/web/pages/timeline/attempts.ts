// Tells an effect when to open its stream again: after a reconnection, or some time after a failure.

import { useEffect, useRef, useState } from "preact/hooks";
import { useIsConnected } from "../../connection/calls.ts";

const RETRY_MS = 5_000;

/** `attempt` is undefined while the page is disconnected. */
export function useAttempts(): { readonly attempt: number | undefined; readonly retryLater: () => void } {
  const [count, setCount] = useState(0);
  const timer = useRef<number | undefined>(undefined);
  const isConnected = useIsConnected();
  useEffect(() => () => clearTimeout(timer.current), [isConnected]);
  const retryLater = (): void => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => setCount((last) => last + 1), RETRY_MS * (1 + Math.random()));
  };
  return { attempt: isConnected ? count : undefined, retryLater };
}
