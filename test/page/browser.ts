/**
 * A headless Chromium, driven by Playwright. The types are declared here, so that the project compiles without the
 * package.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';

export interface Locator {
  first(): Locator;
  count(): Promise<number>;
  getByText(text: string | RegExp): Locator;
  filter(options: { readonly hasText: string | RegExp }): Locator;
  getByRole(role: string, options?: { readonly name?: string | RegExp; readonly exact?: boolean }): Locator;
  click(): Promise<void>;
  dblclick(): Promise<void>;
  fill(text: string): Promise<void>;
  selectOption(value: string): Promise<unknown>;
  press(key: string): Promise<void>;
  inputValue(): Promise<string>;
  isDisabled(): Promise<boolean>;
  isChecked(): Promise<boolean>;
  /** Does not wait. */
  isVisible(): Promise<boolean>;
  /** Waits until it is visible. */
  waitFor(options?: { readonly timeout?: number; readonly state?: 'detached' }): Promise<void>;
  textContent(): Promise<string | null>;
  getAttribute(name: string): Promise<string | null>;
  screenshot(options: { readonly path: string }): Promise<unknown>;
}

type Action =
  | 'click'
  | 'dblclick'
  | 'fill'
  | 'selectOption'
  | 'press'
  | 'getAttribute'
  | 'inputValue'
  | 'isDisabled'
  | 'isChecked'
  | 'isVisible';

export interface Tab extends Omit<Locator, 'first' | 'count' | 'filter' | 'waitFor' | 'textContent' | Action> {
  readonly keyboard: {
    press(key: string): Promise<void>;
    type(text: string): Promise<void>;
    insertText(text: string): Promise<void>;
  };
  goto(url: string): Promise<unknown>;
  reload(): Promise<unknown>;
  setViewportSize(size: { width: number; height: number }): Promise<void>;
  url(): string;
  setExtraHTTPHeaders(headers: Readonly<Record<string, string>>): Promise<void>;
  locator(selector: string, options?: { readonly hasText: string }): Locator;
  getByLabel(text: string | RegExp, options?: { readonly exact?: boolean }): Locator;
  getByText(text: string | RegExp): Locator;
  /** Evaluates JavaScript in the page. */
  evaluate(script: string): Promise<unknown>;
  screenshot(options: { readonly path: string; readonly fullPage?: boolean }): Promise<unknown>;
  waitForTimeout(ms: number): Promise<void>;
  waitForEvent(event: 'download'): Promise<{ suggestedFilename(): string; path(): Promise<string> }>;
  /** Intercepts matching requests. */
  route(url: RegExp, handler: (route: Route) => Promise<void>): Promise<void>;
  on(event: 'request', listener: (request: { url(): string }) => void): void;
  on(event: 'pageerror', listener: (error: Error) => void): void;
  on(event: 'console', listener: (message: { type(): string; text(): string }) => void): void;
  on(event: 'response', listener: (response: { url(): string; status(): number }) => void): void;
  on(event: 'requestfailed', listener: (request: FailedRequest) => void): void;
  setDefaultTimeout(ms: number): void;
}

interface FailedRequest {
  url(): string;
  failure(): { readonly errorText: string } | null;
}

interface Route {
  request(): { url(): string };
  continue(): Promise<void>;
  /** Fetches the real response. */
  fetch(options?: { readonly timeout: number }): Promise<{ json(): Promise<object> }>;
  fulfill(response: { readonly status?: number; readonly headers?: object; readonly json: object }): Promise<void>;
}

export interface Context {
  newPage(): Promise<Tab>;
  setOffline(isOffline: boolean): Promise<void>;
  cookies(): Promise<readonly unknown[]>;
  close(): Promise<void>;
}

export interface Browser {
  newContext(options?: {
    readonly viewport?: { readonly width: number; readonly height: number };
    readonly colorScheme?: 'light' | 'dark';
    readonly isMobile?: boolean;
    readonly hasTouch?: boolean;
    readonly timezoneId?: string;
  }): Promise<Context>;
  contexts(): readonly Context[];
  close(): Promise<void>;
}

interface Playwright {
  readonly chromium: {
    launch(options: { readonly executablePath: string; readonly args: readonly string[] }): Promise<Browser>;
  };
}

const CHROMIUM_PATHS = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'];

export async function startBrowser(): Promise<Browser> {
  const executablePath = process.env['CHROMIUM'] ?? CHROMIUM_PATHS.find((path) => existsSync(path));
  if (executablePath === undefined)
    throw new Error('Chromium not found: run apt-get install chromium, or set CHROMIUM to its path');
  const { chromium } = createRequire(import.meta.url)('playwright-core') as Playwright;
  // As root, such as in a container, Chromium starts only without its sandbox. It opens only our own pages.
  return chromium.launch({ executablePath, args: process.getuid?.() === 0 ? ['--no-sandbox'] : [] });
}

/** Open tabs keep polling, which slows down the tests that follow. */
export async function closeTabs(browser: Browser): Promise<void> {
  await Promise.all(browser.contexts().map((context) => context.close()));
}
