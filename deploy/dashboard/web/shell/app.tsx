// The frame around every page: navigation, banners and the main region.

import "./shell.css";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { connection } from "../connection/connection.ts";
import { PastBanner } from "../pages/timeline/past-banner.tsx";
import { useFollowPermissions } from "../permissions.ts";
import { useUrl } from "../router.tsx";
import { useStore } from "../store.ts";
import { ConnectionBanner } from "./banner.tsx";
import { pageAt } from "./routes.tsx";
import { Sidebar } from "./sidebar.tsx";
import { Busy, SignedOut } from "./signed-out.tsx";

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
  if (state.kind === "signed-out")
    return state.canRetry === true ? <Busy reason={state.reason} /> : <SignedOut reason={state.reason} />;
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
