// The views of the service pages.

export type ServiceViews = Readonly<Record<never, never>>;
