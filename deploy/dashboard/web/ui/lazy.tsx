// Loads a component's code when it is first shown.

import type { FunctionComponent } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { Store, useStore } from "../store.ts";
import { Loading } from "./states.tsx";
import { Notice } from "./status.tsx";

export function lazy<P extends object>(load: () => Promise<FunctionComponent<P>>): FunctionComponent<P> {
  const loaded = new Store<FunctionComponent<P> | "loading" | "failed">("loading");
  return function Lazy(props) {
    const Component = useStore(loaded);
    useLayoutEffect(
      () =>
        void load().then(
          (found) => loaded.set(found),
          () => loaded.set("failed"),
        ),
      [],
    );
    if (Component === "loading") return <Loading />;
    if (Component !== "failed") return <Component {...props} />;
    return (
      <Notice tone="error" title="This part of the dashboard could not be loaded">
        Check the connection, then reload the page.
      </Notice>
    );
  };
}
