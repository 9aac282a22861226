// A button that shows a list of further buttons. They follow it in the tab order, as in any disclosure.

import "./menu.css";
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./icon.tsx";

export interface MenuProps {
  readonly label: string;
  /** Tells the menus of a table's rows apart, for screen readers. */
  readonly subject?: string;
  readonly class?: string;
  readonly children: ComponentChildren;
}

export function Menu({ children, class: size, label, subject }: MenuProps): VNode {
  const [isOpen, setOpen] = useState(false);
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (!isOpen) return undefined;
    const listening = new AbortController();
    const leave = ({ target }: Event): void => setOpen(root.current?.contains(target as Node) === true);
    for (const type of ["pointerdown", "focusin"]) addEventListener(type, leave, { signal: listening.signal });
    return () => listening.abort();
  }, [isOpen]);
  // This runs before an item opens its dialog, which then returns the focus to a button that is still visible.
  const close = (): void => {
    root.current?.querySelector("button")?.focus();
    setOpen(false);
  };
  // A denied item shows its reason inside the menu.
  const choose = ({ target }: Event): void => {
    if ((target as Element).closest("[aria-disabled]") === null) close();
  };
  return (
    <div class="menu" ref={root} onKeyDown={({ key }) => key === "Escape" && close()}>
      <button
        type="button"
        class={size}
        aria-label={subject && `${label} ${subject}`}
        aria-expanded={isOpen}
        onClick={() => setOpen(!isOpen)}
      >
        {label} <Icon name="down" />
      </button>
      <div class="menu-items" hidden={!isOpen} onClickCapture={choose}>
        {children}
      </div>
    </div>
  );
}
