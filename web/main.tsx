/** Entry point and routes of the web UI, which uses only the public API. */
import '@fontsource-variable/inter/wght.css';
import '@fontsource-variable/jetbrains-mono/wght.css';
import './styles/base.css';
import './styles/frame.css';
import './styles/controls.css';
import './styles/forms.css';
import './styles/combobox.css';
import './styles/parts.css';
import './styles/tables.css';
import './styles/narrow-tables.css';
import './styles/score.css';
import './styles/due-jobs.css';
import './styles/chain.css';
import './styles/month.css';
import './styles/run.css';
import './styles/terminal.css';
import './styles/changes.css';
import './styles/queues.css';
import './styles/queue-runs.css';
import './styles/statistics.css';
import './styles/finder.css';
import './styles/run-rows.css';
import './styles/workflows.css';
import './styles/admin.css';
import './styles/overview.css';
import { QueryClientProvider } from '@tanstack/react-query';
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { Route, Router, Switch } from 'wouter';
import { client, startEvents } from './api/queries.ts';
import { resumeSignIn } from './api/sign-in.ts';
import { fromDkron } from './app/dkron-links.ts';
import { Layout } from './app/layout.tsx';
import { lazyPage } from './app/lazy-page.tsx';
import { EmptyState } from './components/card.tsx';
import { UndoDeletion } from './jobs/undo-deletion.tsx';
import { CalendarsPage } from './pages/calendars.tsx';
import { JobPage } from './pages/job.tsx';
import { JobsPage } from './pages/jobs.tsx';
import { NodesPage } from './pages/nodes.tsx';
import { OverviewPage } from './pages/overview.tsx';
import { QueuePage } from './pages/queue.tsx';
import { QueuesPage } from './pages/queues.tsx';
import { RunPage } from './pages/run.tsx';
import { RunsPage } from './pages/runs.tsx';
import { UpcomingPage } from './pages/upcoming.tsx';
import { WorkflowPage } from './pages/workflow.tsx';
import { WorkflowGridPage } from './pages/workflow-grid.tsx';
import { WorkflowsPage } from './pages/workflows.tsx';

const AdminPage = lazyPage(async () => (await import('./pages/admin.tsx')).AdminPage);
const ClusterPage = lazyPage(async () => (await import('./pages/cluster.tsx')).ClusterPage);
const DeletedJobsPage = lazyPage(async () => (await import('./pages/deleted-jobs.tsx')).DeletedJobsPage);
const ImportPage = lazyPage(async () => (await import('./pages/import.tsx')).ImportPage);
const EditorPage = lazyPage(async () => (await import('./pages/editor.tsx')).EditorPage);

/**
 * Ignores the second click of a double click if its target has changed. Otherwise a double click on "Run now" would
 * press "Stop" on the page that the first click opened.
 */
let first: { readonly target: Element; readonly text: string } | undefined;

function ignoreSecondClicks(): void {
  document.addEventListener('click', filterClick, { capture: true });
}

function filterClick(event: MouseEvent): void {
  const target = event.target instanceof Element ? event.target.closest('button, a') : null;
  // `detail` is 0 for keyboard activation and 1 for a first click.
  if (event.detail < 2) {
    first = target === null ? undefined : { target, text: target.textContent };
    return;
  }
  if (target === null || (target === first?.target && target.textContent === first.text)) return;
  event.preventDefault();
  event.stopPropagation();
}

const base = new URL(document.baseURI).pathname.replace(/\/$/, '');
const redirect = fromDkron(location.hash);
if (redirect !== undefined) history.replaceState(null, '', `${base}${redirect}`);
await resumeSignIn();
const root = document.getElementById('page');
if (root !== null) {
  startEvents();
  ignoreSecondClicks();
  createRoot(root).render(
    <StrictMode>
      <QueryClientProvider client={client}>
        <Router base={base}>
          <Layout>
            <Switch>
              <Route path="/" component={OverviewPage} />
              <Route path="/jobs">
                <UndoDeletion />
                <JobsPage />
              </Route>
              <Route path="/deleted" component={DeletedJobsPage} />
              <Route path="/import" component={ImportPage} />
              <Route path="/new">
                <EditorPage />
              </Route>
              <Route path="/jobs/:job/edit">{({ job }) => <EditorPage key={job} name={job} />}</Route>
              <Route path="/workflows" component={WorkflowsPage} />
              <Route path="/workflows/:id">{({ id }) => <WorkflowPage key={id} id={id} />}</Route>
              <Route path="/workflows/grid/:job">{({ job }) => <WorkflowGridPage key={job} root={job} />}</Route>
              <Route path="/queues" component={QueuesPage} />
              <Route path="/queues/:job">{({ job }) => <QueuePage key={job} name={job} />}</Route>
              <Route path="/runs" component={RunsPage} />
              <Route path="/upcoming" component={UpcomingPage} />
              <Route path="/calendars" component={CalendarsPage} />
              <Route path="/nodes" component={NodesPage} />
              <Route path="/cluster" component={ClusterPage} />
              <Route path="/admin/:section?">{({ section }) => <AdminPage section={section} />}</Route>
              <Route path="/jobs/:job">{({ job }) => <JobPage key={job} name={job} />}</Route>
              <Route path="/jobs/:job/runs/:run">{({ job, run }) => <RunPage key={run} job={job} id={run} />}</Route>
              <Route>
                <EmptyState title="Page not found">Check the URL, or choose a page from the menu.</EmptyState>
              </Route>
            </Switch>
          </Layout>
        </Router>
      </QueryClientProvider>
    </StrictMode>,
  );
}
