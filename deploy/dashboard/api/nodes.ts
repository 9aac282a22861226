// The views of the node pages.

export type NodeViews = Readonly<Record<never, never>>;
