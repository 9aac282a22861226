// The page for a browser without a session: the reason, and how to get a sign-in link.

import "./signed-out.css";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { capitalize } from "../../../../proto/base/text.ts";
import { connection } from "../connection/connection.ts";
import { useStore } from "../store.ts";
import { Notice } from "../ui/status.tsx";

export function SignedOut({ reason }: { readonly reason: string }): VNode {
  const state = useStore(connection.state);
  const canRetry = state.kind === "signed-out" && state.canRetry === true;
  useEffect(() => void (document.title = "Sign in · tsswarm"), []);
  return (
    <main class="signed-out">
      <div class="brand">
        <strong>tsswarm</strong>
      </div>
      <section class="card">
        <h1>{canRetry ? "The dashboard is busy" : "Sign in to the dashboard"}</h1>
        {reason !== "" && <Notice tone="neutral" title={capitalize(reason)} />}
        {canRetry ? (
          <button type="button" class="primary" onClick={() => connection.reconnect()}>
            Try again
          </button>
        ) : (
          <>
            <p>Run this command in a terminal, and open the link that it prints:</p>
            <pre>{location.protocol === "https:" ? "tsswarm dashboard --link" : "tsswarm dashboard"}</pre>
            <p class="muted">
              A link works once, for a few minutes. It signs you in as the user of the CLI's current context, with the
              same permissions.
            </p>
          </>
        )}
      </section>
    </main>
  );
}
