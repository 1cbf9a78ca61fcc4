// Reads the data of node/report/overview.c once a second and draws them. Text
// reaches the document only as text nodes, so no name can become markup.
'use strict';

const POLL_MS = 1000;
const TIMEOUT_MS = 1500;
const GAP_MS = 3000; // a line is interrupted where samples are further apart
const SPAN_MS = 3e5; // of the charts
const CHANGES_MAX = 12, GATEWAYS_MAX = 100;
const RECENT_CHANGE_MS = 36e5, RECENT_REFUSAL_S = 60; // the banner mentions them
const RECENT_SAMPLES = 5; // the banner mentions their failures
const CLOCK_TOLERANCE_MS = 500;
// By enum oom_stage.
const REFUSED = ['', 'pushes to large queues', 'ordinary writes', 'writes after a pop too', 'to hand out jobs', 'all new data'];
const CAUSES = {
  large_packets: 'loses large packets', link: 'has a slow or lossy link',
  processor: 'waits for a processor', disk: 'has a slow disk',
};
const REASONS = { // complete "took over from node 1, ..."
  failure: 'which failed or was silent', request: 'on request', shutdown: 'which was stopped',
  disk_stall: 'whose disk stalled', loading: 'which had to load a snapshot', backlog: 'which had many entries left to apply',
  stuck: 'whose entries reached no majority', slow: 'which was slow', priority: 'which has a lower priority',
  full: 'whose disk was full',
};
const ABSENT = ['unreachable', 'silent'];
const AGREES = 0, UNDECIDED = 1, DIVERGED = 2;

let data = null; // the last answer
let answeredAt = 0;
let ownNode = null; // the one that served this page
let substitute = null; // the URL of another member, while that one is away
let isStale = false;
let past = {}; // see remember()

// ---- formats

const count = n => n.toLocaleString('en-US');
const short = n => String(Number(n.toPrecision(3)));
const plural = (n, word) => `${count(n)} ${word}${n === 1 ? '' : 's'}`;
const clock = ms => new Date(ms).toLocaleTimeString('en-GB');
const rate = n => n >= 1e6 ? `${short(n / 1e6)}M` : n >= 1e3 ? `${short(n / 1e3)}k` : short(n);
const micros = n => n >= 1e6 ? `${short(n / 1e6)} s` : n >= 1e3 ? `${short(n / 1e3)} ms` : `${n} µs`;
const measured = n => n ? micros(n) : '–';

function bytes(n) {
  const power = Math.min(4, Math.floor(Math.log2(n || 1) / 10));
  return `${(n / 1024 ** power).toFixed(power ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

function duration(ms) {
  const [size, unit] = [[864e5, 'd'], [36e5, 'h'], [6e4, 'min']].find(([n]) => ms >= 2 * n) ?? [1e3, 's'];
  return `${Math.floor(ms / size)} ${unit}`;
}

// ---- elements

const byId = id => document.getElementById(id);
const badge = (tone, text) => element('span', `badge ${tone}`, text);

function element(tag, classes, ...children) {
  const e = document.createElement(tag);
  e.className = classes;
  e.append(...children);
  return e;
}

function shape(tag, attributes, ...children) {
  const e = document.createElementNS('http://www.w3.org/2000/svg', tag);
  Object.entries(attributes).forEach(([name, value]) => e.setAttribute(name, value));
  e.append(...children);
  return e;
}

// Replace only what differs, so that a selection or the focus survives.
function fill(parent, children) {
  const nodes = children.map(c => c instanceof Node ? c : document.createTextNode(c));
  if (nodes.length !== parent.childNodes.length) {
    parent.replaceChildren(...nodes);
    return;
  }
  nodes.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (old instanceof Element && old.cloneNode().isEqualNode(node.cloneNode())) {
      fill(old, [...node.childNodes]);
    } else if (!old.isEqualNode(node)) {
      old.replaceWith(node);
    }
  });
}

function link(member) {
  const a = element('a', '', `node ${member.id}`);
  a.href = `http://${member.page}/`;
  return a;
}

// columns: [title, class, function of an item that returns the content of its cell]
function table(id, items, columns) {
  const head = element('tr', '', ...columns.map(([title, classes]) => element('th', classes, title)));
  const row = item => element('tr', isAbsent(item) ? 'stale' : '', ...columns.map(([title, classes, cell]) => {
    const td = element('td', classes, ...[cell(item)].flat());
    td.dataset.title = title;
    return td;
  }));
  fill(byId(id), [head, ...items.map(row)]);
}

// ---- members

const isAbsent = m => ABSENT.includes(m.state);
const reported = cell => m => 'age_ms' in m ? cell(m) : '–';
const current = cell => m => isAbsent(m) ? '–' : reported(cell)(m);
const names = members => `node${members.length > 1 ? 's' : ''} ${members.map(m => m.id).join(', ')}`;
const words = token => token.replaceAll('_', ' ');
const capital = text => text[0].toUpperCase() + text.slice(1);
const withHash = divergence => data.members.filter(m => m.divergence === divergence &&
  (divergence === DIVERGED || !isAbsent(m)));

function nameCell(m) {
  if (m.id === data.node) {
    return [`node ${m.id}`, element('small', '', 'reporting')];
  }
  return m.page && !isAbsent(m) ? link(m) : `node ${m.id}`;
}

function stateCell(m) {
  if (m.sickness) {
    return badge(m.state === 'ready' ? 'warn' : 'bad', `sick: ${words(m.sickness)}`);
  }
  const tone = { ready: 'good', connected: '', halted: 'bad' }[m.state] ?? (isAbsent(m) ? 'bad' : 'warn');
  const state = m.state === 'unreachable' ? 'down' : words(m.state);
  const cell = [m.condition === 'loading' ? badge('warn', 'loading') : badge(tone, state)];
  if (isAbsent(m) && 'age_ms' in m) {
    cell.push(element('small', '', `for ${duration(m.age_ms)}`));
  } else if (m.log_no_space) {
    cell.push(badge('bad', 'disk full'));
  }
  return cell;
}

const clockError = m => m.clock_ahead_ms + m.clock_behind_ms;
const hasWrongClock = m => !isAbsent(m) && clockError(m) > CLOCK_TOLERANCE_MS;

function clockCell(m) {
  const ms = clockError(m), text = (m.clock_behind_ms ? '−' : '+') + (ms < 2000 ? `${ms} ms` : duration(ms));
  return hasWrongClock(m) ? badge('warn', text) : text;
}

function hashCell(m) {
  if (m.divergence === DIVERGED) {
    return badge('bad', 'diverged');
  }
  if (isAbsent(m) || !m.verified_index && !m.divergence) {
    return '–';
  }
  return m.divergence === UNDECIDED ? badge('warn', 'undecided')
    : ['agrees', element('small', '', `at ${count(m.verified_index)}`)];
}

// Those that need attention come first.
function drawGateways(sessions) {
  const isUp = g => g.state === 'connected';
  const gateways = sessions.filter(g => !g.restored); // those belong to the cluster of the backup
  const shown = [...gateways].sort((a, b) => isUp(a) - isUp(b)).slice(0, GATEWAYS_MAX);
  byId('gateways-card').hidden = !gateways.length;
  fill(byId('gateways-count'), [`${count(gateways.filter(isUp).length)} of ${count(gateways.length)} connected`]);
  table('gateways', shown, [
    ['Session', '', g => g.id_prefix ? `${g.id_prefix}…` : 'only reads'],
    ['State', '', g => badge(isUp(g) ? 'good' : 'warn', g.state)],
    ['Address', '', g => g.address || '–'],
    ['Uses', '', g => g.node ? `node ${g.node}` : '–'],
    ['Stored replies', 'number', g => count(g.replies)],
    ['Size', 'number', g => bytes(g.bytes)],
    ['Expires in', 'number', g => isUp(g) || !g.id_prefix ? '–' : duration(g.expires_in_s * 1000)]]);
}

function drawTables() {
  if (data.gateways) { // a node omits them during a long command
    drawGateways(data.gateways);
  }
  const hasPriorities = new Set(data.members.filter(m => 'priority' in m).map(m => m.priority)).size > 1;
  table('members', data.members, [
    ['Node', '', nameCell],
    ['Role', '', m => m.role === 'leader' ? badge('first', m.role) : isAbsent(m) ? '–' : m.role],
    ['State', '', stateCell],
    ['State hash', '', hashCell],
    ...hasPriorities ? [['Priority', 'number', m => 'priority' in m ? count(m.priority) : '–']] : [],
    ['To a majority', 'number', m => 'commit_us' in m ? micros(m.commit_us) : '–'],
    ['Lag', 'number', m => 'lag' in m ? count(m.lag) : '–'],
    ['Requests/s', 'number', current(m => count(m.writes_per_s + m.reads_per_s))],
    ['Clients', 'number', current(m => count(m.clients))],
    ['Clock', 'number', current(clockCell)],
    ['Uptime', 'number', current(m => duration(m.uptime_s * 1000))],
    ['Version', 'number', reported(m => m.version)],
    ['Peer address', 'number', m => m.address]]);
  table('storage', data.members, [
    ['Node', '', m => `node ${m.id}`],
    ['Log', 'number', reported(m => bytes(m.log_used_bytes))],
    ['Base', 'number', reported(m => m.base_bytes ? bytes(m.base_bytes) : '–')],
    ['Deltas', 'number', reported(m => m.deltas ? [bytes(m.delta_bytes), element('small', '', `in ${m.deltas}`)] : '–')],
    ['Data in memory', 'number', reported(m => [bytes(m.data_bytes),
      element('small', '', m.data_bytes_max ? `of ${bytes(m.data_bytes_max)}` : '')])],
    ['Above limit', 'number', reported(m => !m.memory_stage ? '–' : [bytes(m.memory_excess_bytes),
      element('small', '', `refuses ${REFUSED[m.memory_stage] ?? 'writes'}`)])],
    ['Resident', 'number', reported(m => bytes(m.resident_bytes))]]);
  table('changes', [...data.changes].reverse(), [
    ['Time', '', c => c.age_ms < 864e5 ? clock(answeredAt - c.age_ms) : `${duration(c.age_ms)} ago`],
    ['Leader', '', c => `${c.before ? `node ${c.before} → ` : ''}node ${c.leader}`],
    ['Reason', 'wraps', c => c.sickness ? `sick: ${words(c.sickness)}` : words(c.reason ?? '–')],
    ['Term', 'number', c => count(c.term)],
    ['Without leader', 'number', c => !c.before ? '–' : c.gap_ms ? micros(c.gap_ms * 1000) : '< 1 ms']]);
}

// ---- summary

function hashTile() {
  const confirmed = withHash(AGREES).filter(m => m.verified_index > 0);
  if (withHash(DIVERGED).length > 0) {
    return ['bad', 'differ', `${names(withHash(DIVERGED))} halted`];
  }
  if (withHash(UNDECIDED).length > 0) {
    return ['warn', 'differ', 'no majority decides'];
  }
  return confirmed.length === 0 ? ['', '–', 'not compared yet']
    : ['good', 'agree', `up to entry ${count(Math.max(...confirmed.map(m => m.verified_index)))}`];
}

function backupTile() {
  const age = name => {
    const time = Math.max(0, ...data.members.map(m => m[name] ?? 0));
    return time ? `${duration(Math.max(0, answeredAt - time * 1000))} ago` : '';
  };
  const full = age('backup_time'), continuous = age('log_backup_time');
  return continuous ? ['', continuous, `continuous${full ? `; snapshot ${full}` : ''}`]
    : full ? ['', full, 'no continuous backup'] : ['', 'none', 'since the cluster started'];
}

// The member that refused a request at a limit most recently, if any did.
function lastRefusal() {
  return data.members.filter(m => m.limit_refusals > 0)
    .map(m => ({ id: m.id, limit: m.limit, age_s: m.limit_refusal_age_s + m.age_ms / 1000 }))
    .sort((a, b) => a.age_s - b.age_s)[0];
}

function refusalTile() {
  const last = lastRefusal();
  return !last ? ['', '0', 'requests'] : [last.age_s < RECENT_REFUSAL_S ? 'warn' : '',
    count(data.members.reduce((sum, m) => sum + (m.limit_refusals ?? 0), 0)),
    `last: limit "${last.limit}", node ${last.id}, ${duration(last.age_s * 1000)} ago`];
}

function drawTiles() {
  const last = name => data.history[name].at(-1) ?? 0;
  const own = data.members.find(m => m.id === data.node);
  const ready = data.members.filter(m => m.state === 'ready').length;
  const voters = data.members.filter(m => m.role !== 'learner').length;
  const tiles = [
    ['Leader', ...data.leader
      ? ['', `node ${data.leader}`, `term ${count(data.term)}, for ${duration(data.changes.at(-1)?.age_ms ?? 0)}`]
      : ['bad', 'none', `for ${duration(data.leaderless_ms ?? 0)}`]],
    ['Members ready', ready === 0 ? 'bad' : ready < data.members.length ? 'warn' : 'good',
      `${ready} of ${data.members.length}`,
      `majority: ${plural(Math.floor(voters / 2) + 1, 'voter')}`
      + ('failures_tolerated' in data ? `; tolerates ${plural(data.failures_tolerated, 'failure')}` : '')],
    ['Requests per second', '', count(last('writes_per_s') + last('reads_per_s')), plural(last('writes_per_s'), 'write')],
    ['Write latency, p99', '', measured(last('write_us_p99')), `median ${measured(last('write_us_p50'))}`],
    ['Keys', '', own ? count(own.keys) : '–', own ? `${bytes(own.data_bytes)} in memory` : ''],
    ['State hashes', ...hashTile()],
    ['Last backup', ...backupTile()],
    ['Refused at limits', ...refusalTile()]];
  fill(byId('tiles'), tiles.map(([label, tone, value, note]) => element('div', 'card',
    element('span', 'label', label), element('b', tone, value), element('small', '', note))));
}

function takeover(change) {
  const reason = REASONS[change.reason];
  return `took over from node ${change.before}${reason ? `, ${reason},` : ''} at ${clock(answeredAt - change.age_ms)}.`;
}

// A sentence if voters are not healthy, and the others are at most a majority.
function risk() {
  const voters = data.members.filter(m => m.condition), unfit = voters.filter(m => m.condition !== 'healthy');
  return unfit.length === 0 || data.failures_tolerated > 0 ? ''
    : 2 * unfit.length >= voters.length ? ' No majority of the voters is healthy.'
      : ` One more failure would stop${unfit.some(m => m.sickness) ? ' or slow' : ''} the cluster.`;
}

// Returns the tone, the headline and further content, for the worst condition.
function verdict() {
  const sick = data.members.filter(m => m.sickness);
  const absent = data.members.filter(m => isAbsent(m) && !m.sickness);
  const unready = data.members.filter(m => !isAbsent(m) && !['ready', 'connected'].includes(m.state));
  const full = data.members.filter(m => m.log_no_space && !isAbsent(m));
  const away = absent.length > 0 ? `Node ${data.node} does not hear from ${names(absent)}.` : '';
  const illness = sick.map(m => `Node ${m.id} ${CAUSES[m.sickness] ?? 'is slow'}. `).join('');
  const change = data.changes.at(-1), refusal = lastRefusal();
  if (isStale) {
    const others = data.members.filter(m => m.page && m.id !== data.node);
    return ['bad', `Node ${data.node} does not answer.`, `This is the state of ${clock(answeredAt)}.`,
      ...others.length > 0 ? [' Try:', ...others.map(link)] : []];
  }
  if (/^(halted|not_member)/.test(data.state) || data.members.length === 0) {
    return ['bad', `Node ${data.node} is not part of a cluster.`, `${capital(data.state)}.`];
  }
  if (!data.leader) {
    return ['bad', 'No leader.', `An election is in progress, or a majority is missing. ${illness}${away}`];
  }
  if (hashTile()[1] === 'differ') {
    return ['bad', 'Members have different data.', 'See "Diverged nodes" in docs/MONITORING.md.'];
  }
  if (data.closed_by === 'restore') {
    return ['bad', 'Closed for a restore.', 'Reads and writes are refused until "concordctl restore --online" has finished. ',
      `If it has stopped, run it again. ${away}`];
  }
  if (full.length > 0) {
    return ['bad', 'A disk is full.', `${capital(names(full))} cannot append to the log. ${illness}${away}`, risk()];
  }
  if (sick.length > 0) {
    return ['warn', sick.length > 1 ? 'Nodes are sick.' : 'A node is sick.', illness,
      sick.some(m => m.id === change?.before) ? `Node ${data.leader} ${takeover(change)} ` : '',
      `"concordctl doctor" has a remedy. ${away}`, risk()];
  }
  if (data.closed_by === 'move') {
    return ['warn', 'Moving from Redis.', `Writes are refused until "concordctl import" ends the move with --finish or --abort. ${away}`];
  }
  if (absent.some(m => m.id === change?.before)) {
    return ['warn', `Node ${data.leader} ${takeover(change)}`, away, risk()];
  }
  if (absent.length > 0 || unready.length > 0) {
    return ['warn', 'Degraded.', unready.length > 0 ? `Not ready: ${names(unready)}. ` : '', away, risk()];
  }
  if (data.members.some(hasWrongClock)) {
    return ['warn', 'A clock is wrong.', `Check the time service of ${names(data.members.filter(hasWrongClock))}.`];
  }
  if (refusal?.age_s < RECENT_REFUSAL_S) {
    return ['warn', 'Requests were refused.', `They reached the limit "${refusal.limit}"; see docs/LIMITS.md.`];
  }
  if (data.history.failures_per_s.slice(-RECENT_SAMPLES).some(Boolean)) {
    return ['warn', 'Requests fail.', 'INFO errorstats names the errors; see "Clients get errors" in docs/TROUBLESHOOTING.md.'];
  }
  const isNew = change?.before && change.before !== change.leader && change.age_ms < RECENT_CHANGE_MS;
  return ['good', 'Healthy.', `All members are ready, and node ${data.leader} leads.`,
    isNew ? ` It ${takeover(change)}` : ''];
}

// ---- charts

// A scale has the values of its grid lines, and the share of the height at which a value is drawn.
function linear(values) {
  const most = Math.max(10, ...values), power = 10 ** Math.floor(Math.log10(most));
  const max = [1, 2, 3, 4, 6, 8, 10].find(n => n * power >= most) * power;
  return { lines: [0, max / 2, max], share: value => value / max };
}

// It has no place for 0, which as a latency means that nothing was measured.
function logarithmic(values) {
  const powers = values.some(Boolean) ? values.filter(Boolean).map(Math.log10) : [2, 4];
  const low = Math.floor(Math.min(...powers)), n = Math.max(2, Math.ceil(Math.max(...powers)) - low);
  return {
    lines: Array.from({ length: n + 1 }, (_, i) => 10 ** (low + i)),
    share: value => (Math.log10(value) - low) / n,
  };
}

// series: [name in the history, label, tone]
function chart(id, series, format, makeScale) {
  const { width, height } = byId(id).getBoundingClientRect();
  const ages = data.history.age_ms;
  const span = Math.min(SPAN_MS, Math.max(6e4, ages[0] ?? 0)), left = 52, top = 18, bottom = height - 20;
  const scale = makeScale(series.flatMap(([name]) => data.history[name].filter((_, i) => ages[i] <= span)));
  const x = age => Math.round(10 * (width - (width - left) * age / span)) / 10;
  const y = value => Math.round(10 * (bottom - (bottom - top) * scale.share(value))) / 10;
  const text = (at, baseline, anchor, content, classes = '') =>
    shape('text', { x: at, y: baseline, 'text-anchor': anchor, class: classes }, content);
  const parts = scale.lines.flatMap(value => [
    shape('line', { class: 'grid', x1: left, x2: width, y1: y(value), y2: y(value) }),
    text(left - 8, y(value) + 4, 'end', value ? format(value) : '0')]);
  for (let age = 0; age <= span; age += span > 15e4 ? 6e4 : 3e4) {
    parts.push(text(x(age), height - 3, age ? 'middle' : 'end',
      age ? `−${span > 15e4 ? `${age / 6e4} min` : `${age / 1e3} s`}` : isStale ? clock(answeredAt) : 'now'));
  }
  let labelled = Infinity;
  for (const c of data.changes.filter(c => c.before && c.age_ms <= span).reverse()) {
    parts.push(shape('line', { class: 'mark', x1: x(c.age_ms), x2: x(c.age_ms), y1: top - 4, y2: bottom }));
    if (x(c.age_ms) < labelled - 90) {
      labelled = x(c.age_ms);
      parts.push(text(labelled, top - 8, 'end', `node ${c.leader} leads`, 'warn'));
    }
  }
  for (const [name, , tone] of [...series].reverse()) {
    let before = Infinity;
    const steps = data.history[name].map((value, i) => {
      if (ages[i] > span || !Number.isFinite(y(value))) {
        return '';
      }
      const joins = before - ages[i] < GAP_MS;
      before = ages[i];
      return `${joins ? 'L' : 'M'}${x(ages[i])} ${y(value)}${joins ? '' : 'h0'}`;
    });
    parts.push(shape('path', { class: tone, d: steps.join('') }));
  }
  fill(byId(id), parts);
  fill(byId(`${id}-legend`), series.map(([name, label, tone]) =>
    element('span', tone, `${label} `, element('b', '', format(data.history[name].at(-1) ?? 0)))));
}

function draw() {
  const [tone, headline, ...more] = data ? verdict() : ['bad', 'This node does not answer.'];
  byId('banner').className = `banner ${tone}`;
  fill(byId('banner'), [element('strong', '', headline), ' ', ...more]);
  if (!data) {
    return;
  }
  document.title = `${tone === 'good' ? '' : '⚠ '}${data.cluster} · ConcordKV`;
  byId('main').className = isStale ? 'stale' : '';
  fill(byId('cluster'), [data.cluster]);
  fill(byId('source'), [`Reported by node ${data.node} at ${clock(answeredAt)}`,
    substitute && data.node !== ownNode ? `, as node ${ownNode} does not answer` : '']);
  drawTiles();
  drawTables();
  chart('requests', [['writes_per_s', 'writes', 'first'], ['reads_per_s', 'reads', 'second'],
    ['failures_per_s', 'failed', 'bad']], rate, linear);
  chart('latency', [['write_us_p50', 'writes, median', 'first'], ['write_us_p99', 'writes, p99', 'third'],
    ['read_us_p99', 'reads, p99', 'second']], measured, logarithmic);
}

// ---- the past

// A node knows nothing of the time in which it was dead or frozen, which is the time of its
// failover. So the page collects the changes of the leader and the samples of all answers.
function remember(answer, now) {
  if (past.share !== answer.share) { // another cluster, as after a restore
    past = { share: answer.share, changes: new Map(), samples: [], asked: new Set() };
  }
  for (const c of answer.changes) {
    const known = past.changes.get(c.term), at = now - c.age_ms;
    // A node that saw the change knows the leader before it. One that was frozen saw it late.
    if (!known || (c.before && !known.before) || (!c.before === !known.before && at < known.at - GAP_MS)) {
      past.changes.set(c.term, { ...known, ...c, at });
    } else if (c.reason && (known.reason ?? 'failure') === 'failure') { // the reason can arrive late
      Object.assign(known, { reason: c.reason, sickness: c.sickness });
    }
  }
  past.changes = new Map([...past.changes].sort(([a], [b]) => a - b).slice(-CHANGES_MAX));
  const columns = Object.entries(answer.history);
  const fresh = answer.history.age_ms.map((age, i) =>
    ({ ...Object.fromEntries(columns.map(([name, values]) => [name, values[i]])), at: now - age }));
  const isMissing = old => old.at > now - SPAN_MS && old.at < now &&
    !fresh.some(s => Math.abs(s.at - old.at) < GAP_MS / 2);
  past.samples = [...past.samples.filter(isMissing), ...fresh].sort((a, b) => a.at - b.at);
}

// Returns the answer with all that the page has collected.
function withPast(answer, now) {
  remember(answer, now);
  const aged = item => ({ ...item, age_ms: now - item.at });
  const samples = past.samples.map(aged);
  return {
    ...answer,
    changes: [...past.changes.values()].map(aged),
    history: Object.fromEntries(Object.keys(answer.history).map(name => [name, samples.map(s => s[name] ?? 0)])),
  };
}

// Ask each other member once for what happened before this page was opened.
function askOthers() {
  for (const m of data.share ? data.members : []) {
    if (m.page && m.id !== data.node && !isAbsent(m) && !past.asked.has(m.id)) {
      past.asked.add(m.id);
      read(`http://${m.page}${data.share}`)
        .then(answer => answer?.share === past.share && remember(answer, Date.now()));
    }
  }
}

// ---- reading

// Returns null if there is no answer.
async function read(url) {
  try {
    const reply = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS), redirect: 'error' });
    return reply.ok ? await reply.json() : null;
  } catch {
    return null;
  }
}

// The first other member that answers, as [URL, data]. Only this cluster has the path.
function findSubstitute() {
  const urls = (data?.share ? data.members : []).filter(m => m.page && m.id !== ownNode)
    .map(m => `http://${m.page}${data.share}`);
  return Promise.any(urls.map(async url => [url, await read(url) ?? await Promise.reject()]))
    .catch(() => [null, null]);
}

async function poll() {
  const own = read('status.json');
  let answer = null;
  if (substitute) {
    // A frozen node must not delay the page: it is used again once it has answered.
    own.then(reply => { substitute = reply ? null : substitute; });
    answer = await read(substitute);
  } else {
    answer = await own;
    ownNode = answer?.node ?? ownNode;
  }
  if (!answer) {
    [substitute, answer] = await findSubstitute();
  }
  isStale = !answer;
  if (answer) {
    answeredAt = Date.now();
    data = withPast(answer, answeredAt);
    askOthers();
  }
  setTimeout(poll, POLL_MS);
  draw();
}

addEventListener('resize', () => data && draw());
poll();
