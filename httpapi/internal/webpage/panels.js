// Puts the cluster's figures, charts and events into the elements of index.html, from top to bottom.
import { askForToken, basePath } from './api.js'
import { drawAxisLabels, drawChart, drawLane } from './charts.js'
import { $, el, setText } from './dom.js'
import { clusterFigures, findNode, nodeFigures, otherNodes, requestFigures } from './figures.js'
import { clock } from './format.js'

export function showHeader(report) {
  showSummary(report.summary)
  // The figures replace the button for a token, or the links to other nodes.
  if ($('about').contains(document.activeElement)) $('prefix').focus()
  $('about').textContent = clusterFigures(report).join(' · ')
}

// showSummary sets the heading, and the title and icon of the browser's tab.
function showSummary({ text, level }) {
  setText($('summary'), text)
  $('summary').className = level
  document.title = `${text} – dbdb`
  const color = getComputedStyle($('summary')).getPropertyValue('--level').trim()
  const dot = `<circle cx="8" cy="8" r="7" fill="${color}"/>`
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16">${dot}</svg>`
  $('icon').href = `data:image/svg+xml,${encodeURIComponent(icon)}`
}

// showUnreachable says that this node does not respond, and links to the peers in its last report, if any.
export function showUnreachable(report) {
  const text = report ? `${report.name} is unreachable. Try another node:` : 'This node is unreachable.'
  if ($('summary').textContent === text) return
  showSummary({ text, level: 'bad' })
  const peers = report ? otherNodes(report, report.name) : []
  const links = peers.flatMap((peer) => [nodeLink(report, peer), ' '])
  $('about').replaceChildren(...links)
}

// showTokenRejected names the cause, and offers the browser's prompt to a user who has cancelled it.
export function showTokenRejected(report) {
  const text = `${report?.name ?? 'This node'} rejects your token.`
  if ($('summary').textContent === text) return
  showSummary({ text, level: 'warning' })
  const button = el('button', { type: 'button' }, 'enter a token')
  button.addEventListener('click', askForToken)
  $('about').replaceChildren('The token may have been replaced. Enter a new token as the password. ', button)
}

// nodeLink links to another node's web UI. With Docker Compose, the browser reaches all nodes under
// one hostname, which differs from their advertised hostnames, and only the ports tell them apart.
function nodeLink(report, node) {
  const [, port] = node.httpAddr.match(/:(\d+)$/)
  const ownAddress = findNode(report, report.name)?.httpAddr ?? ''
  const onlyHostnameDiffers = ownAddress !== location.host && ownAddress.endsWith(`:${location.port}`)
  const isPortMapped = onlyHostnameDiffers && port !== location.port
  const address = isPortMapped ? `${location.hostname}:${port}` : node.httpAddr
  return el('a', { href: `//${address}/` }, node.name)
}

export function showNodes(report, timeline) {
  $('nodes').hidden = report.nodes.length === 0
  showNodeRows(report)
  const width = $('axis').clientWidth
  $('axis').replaceChildren(...drawAxisLabels(timeline, width))
  for (const node of report.nodes) {
    const [, lane, status] = $(`node-${node.name}`).children
    lane.replaceWith(drawLane(report, node, timeline, width))
    status.replaceWith(statusList(nodeFigures(report, node)))
  }
}

// showNodeRows replaces the rows only if the members changed, so that a link keeps the focus.
function showNodeRows(report) {
  const names = report.nodes.map((node) => `${node.name} ${node.httpAddr}`).join()
  if ($('nodes').dataset.names === names) return
  $('nodes').dataset.names = names
  const headings = $('nodes').firstElementChild
  const rows = report.nodes.map((node) => nodeRow(report, node))
  $('nodes').replaceChildren(headings, ...rows)
}

function nodeRow(report, node) {
  const name = node.name === report.name ? node.name : nodeLink(report, node)
  const hostAndPort = node.httpAddr.split(/(?=:\d+$)/)
  const breakableAddress = hostAndPort.flatMap((part) => [part, el('wbr')])
  const identity = el('div', {},
    el('div', { class: 'name' }, name),
    el('div', { class: 'address' }, breakableAddress))
  return el('div', { class: 'row', id: `node-${node.name}` }, identity, el('svg'), el('dl'))
}

function statusList(figures) {
  const list = el('dl', { class: 'state' })
  for (const { label, text, level } of figures) {
    list.append(el('dt', {}, label))
    list.append(el('dd', { class: level && `level ${level}` }, text))
  }
  return list
}

export function showRequests(report, timeline) {
  const figures = requestFigures(report, timeline)
  for (const [id, figure] of Object.entries(figures)) {
    const panel = $(id)
    panel.querySelector('p').replaceChildren(el('b', {}, figure.headline), figure.caption)
    panel.querySelector('svg')?.remove()
    panel.append(drawChart(figure, timeline))
  }
}

const isElectionWin = (event) => event.rule?.split(',')[0] === 'Candidates 2' // raft.RuleWonElection

// showEvents replaces the list only if the events changed, so that selected text stays selected.
export function showEvents(report) {
  const { events } = report
  const list = $('story')
  const newest = `${events.length} ${events[0]?.at}`
  if (list.dataset.newest === newest) return
  list.dataset.newest = newest

  const openItems = [...list.querySelectorAll('li:has([open])')]
  const openSeconds = openItems.map((item) => Number(item.dataset.at))
  const focusedSecond = document.activeElement.closest('#story li')?.dataset.at
  const oldestWin = events.findLast(isElectionWin)
  const items = events.map((event) => {
    const second = Math.floor(event.at / 1e6)
    const text = el('span', {}, event.text, ' ')
    if (event.rule) text.append(el('code', {}, `[${event.rule}]`))
    const canReplay = isElectionWin(event) && event !== oldestWin
    if (canReplay) text.append(replayHelp(report, openSeconds.includes(second)))
    const time = el('time', {}, clock(second))
    return el('li', { 'data-at': second, class: eventClass(event) }, time, text)
  })
  list.replaceChildren(...items)
  if (focusedSecond) list.querySelector(`[data-at="${focusedSecond}"] summary`)?.focus({ preventScroll: true })
}

function eventClass(event) {
  if (event.grave) return 'grave'
  return isElectionWin(event) ? 'matters' : undefined
}

// replayHelp explains how to replay an election. That needs the previous election in the report.
function replayHelp(report, isOpen) {
  // A proxy's URL may have a path or lack a port, and --http accepts neither.
  const isHostAndPort = basePath === '/' && location.port !== ''
  const address = isHostAndPort ? location.host : findNode(report, report.name)?.httpAddr
  const commands = [
    `./bin/dbdb status --http ${address} -o json > night.json`,
    'make playground REPORT=night.json',
  ]
  return el('details', { open: isOpen },
    el('summary', {}, 'replay this election'),
    'Run this in a clone of dbdb:',
    el('pre', {}, commands.join('\n')))
}
