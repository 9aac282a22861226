// The loading, error and empty states of a view.

import type { ComponentChildren, VNode } from "preact";
import type { Failure, ViewState } from "../../api/protocol.ts";
import { Icon, type IconName } from "./icon.tsx";
import { Notice } from "./status.tsx";

const TITLES: Partial<Record<Failure["code"], string>> = {
  PermissionDenied: "Permission denied",
  NotFound: "Not found",
  InvalidArgument: "Invalid input",
  FailedPrecondition: "Not possible now",
  Unavailable: "Not available",
  DeadlineExceeded: "Timed out",
};

export function ErrorNotice({ error }: { readonly error: Failure }): VNode {
  return (
    <Notice tone="error" title={TITLES[error.code] ?? "The request failed"}>
      {error.message}
    </Notice>
  );
}

export function Loading(): VNode {
  return (
    <div class="loading" role="status">
      Loading…
    </div>
  );
}

/** Renders a view's value once it has one, and its error. */
export function Loaded<T>({
  children,
  view,
}: {
  readonly view: ViewState<T>;
  readonly children: (value: T) => ComponentChildren;
}): VNode {
  const { error, value } = view;
  return (
    <>
      {error !== undefined && <ErrorNotice error={error} />}
      {value === undefined ? error === undefined && <Loading /> : children(value)}
    </>
  );
}

export interface EmptyProps {
  readonly icon: IconName;
  readonly title: string;
  /** A command that creates the first object. */
  readonly command?: string | undefined;
  readonly children?: ComponentChildren;
}

export function Empty({ children, command, icon, title }: EmptyProps): VNode {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children !== undefined && <p>{children}</p>}
      {command !== undefined && <code>{command}</code>}
    </div>
  );
}

export function NoMatch({ title = "Nothing matches" }: { readonly title?: string }): VNode {
  return (
    <Empty icon="search" title={title}>
      Change the search or the filters.
    </Empty>
  );
}
