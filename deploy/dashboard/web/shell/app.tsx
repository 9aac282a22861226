// The frame around every page: navigation, banners and the main region.

import "./shell.css";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { capitalize } from "../../../../proto/base/text.ts";
import { connection } from "../connection/connection.ts";
import { PastBanner } from "../pages/timeline/past-banner.tsx";
import { useFollowPermissions } from "../permissions.ts";
import { useUrl } from "../router.tsx";
import { useStore } from "../store.ts";
import { Notice } from "../ui/status.tsx";
import { ConnectionBanner } from "./banner.tsx";
import { pageAt } from "./routes.tsx";
import { Sidebar } from "./sidebar.tsx";

import "./signed-out.css";

export function App(): VNode {
  const state = useStore(connection.state);
  const { pathname } = useUrl();
  useFollowPermissions();
  const main = useRef<HTMLElement>(null);
  const page = pathname.split("/", 3).join("/");
  const shown = useRef(page);
  // As after a page load, the keyboard starts at the new content. Changing tabs keeps the focus.
  useEffect(() => {
    if (shown.current === page) return;
    shown.current = page;
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [page]);
  if (state.kind === "signed-out") return <SignedOut reason={state.reason} />;
  return (
    <div class="shell">
      <a class="skip" href="#main">
        Skip to content
      </a>
      <Sidebar />
      <main id="main" ref={main} tabIndex={-1}>
        <div class="banners">
          <ConnectionBanner />
          <PastBanner />
        </div>
        {pageAt(pathname)}
      </main>
    </div>
  );
}

/** The page for a browser without a session: the reason, and how to get a sign-in link. */
function SignedOut({ reason }: { readonly reason: string }): VNode {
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
