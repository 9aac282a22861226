// The views of the stack pages.

export type StackViews = Readonly<Record<never, never>>;
