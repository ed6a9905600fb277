package console

import (
	"cmp"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/transport/api"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3gen"
)

// schemas derives JSON schemas from Go types with openapi3gen, and adds what that library does not take from
// encoding/json: which fields are always present, and which can be null.
type schemas struct {
	t          *testing.T
	components openapi3.Schemas
	named      map[string]reflect.Type
}

func newSchemas(t *testing.T) *schemas {
	return &schemas{t: t, components: openapi3.Schemas{}, named: map[string]reflect.Type{}}
}

func (s *schemas) derive(of reflect.Type, options ...openapi3gen.Option) *openapi3.SchemaRef {
	options = append(options, openapi3gen.UseAllExportedFields())
	ref, err := openapi3gen.NewSchemaRefForValue(reflect.Zero(of).Interface(), s.components, options...)
	if err != nil {
		s.t.Fatalf("%v: %v", of, err)
	}
	return ref
}

// response describes a response. Each named struct in it becomes a component.
func (s *schemas) response(description string, of reflect.Type) *openapi3.Response {
	response := openapi3.NewResponse().WithDescription(description)
	if of == reflect.TypeFor[download]() {
		binary := openapi3.NewStringSchema().WithFormat("binary")
		return response.WithContent(openapi3.NewContentWithSchema(binary, []string{"application/octet-stream"}))
	}
	return response.WithJSONSchemaRef(s.derive(of,
		openapi3gen.SchemaCustomizer(customize),
		openapi3gen.CreateTypeNameGenerator(s.name),
		openapi3gen.CreateComponentSchemas(openapi3gen.ExportComponentSchemasOptions{
			ExportComponentSchemas: true,
			ExportTopLevelSchema:   true,
			ExportGenerics:         true,
		})))
}

// input describes a body or a parameter. Unlike a response, it allows no unknown fields.
func (s *schemas) input(of reflect.Type) *openapi3.Schema {
	closed := func(name string, t reflect.Type, tag reflect.StructTag, schema *openapi3.Schema) error {
		err := customize(name, t, tag, schema)
		own, has := reflect.TypeAssert[ownProperties](reflect.New(t))
		if has {
			s.addProperties(schema, own.properties())
		}
		if has || t.Kind() == reflect.Struct {
			schema.WithoutAdditionalProperties()
		}
		schema.Nullable = false
		return err
	}
	return s.derive(of, openapi3gen.SchemaCustomizer(closed)).Value
}

func (s *schemas) addProperties(object *openapi3.Schema, properties []property) {
	for _, p := range properties {
		var forms []*openapi3.Schema
		for _, value := range p.like {
			forms = append(forms, s.input(reflect.TypeOf(value)))
		}
		schema := forms[0]
		if len(forms) > 1 {
			schema = openapi3.NewOneOfSchema(forms...)
		}
		schema.Description = p.doc
		object.WithProperty(p.name, schema)
		if p.required {
			object.Required = append(object.Required, p.name)
		}
	}
}

var pageName = regexp.MustCompile(`^page\[.*\.(\w+)\]$`)

// name names the component of a struct. The library would silently merge two types of the same name.
func (s *schemas) name(t reflect.Type) string {
	name := pageName.ReplaceAllString(t.Name(), "${1}Page")
	if name == "" {
		return ""
	}
	name = strings.ToUpper(name[:1]) + name[1:]
	if other, taken := s.named[name]; taken && other != t {
		s.t.Errorf("%v and %v would both be the schema %s: rename one of them", other, t, name)
	}
	s.named[name] = t
	return name
}

// customize is called for each type, after the library has derived its schema.
func customize(_ string, t reflect.Type, _ reflect.StructTag, schema *openapi3.Schema) error {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[json.Number]():
		*schema = *openapi3.NewInt64Schema()
	case t == reflect.TypeFor[textOrNumber]():
		*schema = *openapi3.NewOneOfSchema(openapi3.NewStringSchema(), openapi3.NewInt64Schema())
	case t == reflect.TypeFor[api.Points]():
		schema.Items.Value.Nullable = true
	case kind == reflect.Int, kind == reflect.Uint32, kind == reflect.Uint64:
		schema.Format = "int64" // Without it, generated clients use 32 bits.
		schema.Max = nil
	case kind == reflect.Slice, kind == reflect.Map:
		schema.Nullable = true
	case kind == reflect.Struct && t != reflect.TypeFor[time.Time]():
		schema.Type = &openapi3.Types{"object"}
		for _, field := range reflect.VisibleFields(t) {
			customizeField(t, field, schema)
		}
	}
	return nil
}

func customizeField(t reflect.Type, field reflect.StructField, object *openapi3.Schema) {
	name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
	name = cmp.Or(name, field.Name)
	ref := object.Properties[name]
	if ref == nil || !field.IsExported() {
		return
	}
	omitted := strings.Contains(options, "omit")
	_, behindPointer := reflect.Zero(t).FieldByIndexErr(field.Index)
	if !omitted && behindPointer == nil && !slices.Contains(object.Required, name) {
		object.Required = append(object.Required, name)
	}
	switch {
	case !strings.HasPrefix(ref.Ref, "#/"):
		ref.Value.Description = field.Tag.Get("doc")
		ref.Value.Nullable = ref.Value.Nullable && !omitted
	case field.Type.Kind() == reflect.Pointer && !omitted: // A reference itself cannot be nullable.
		nullable := openapi3.NewObjectSchema().WithNullable()
		nullable.AllOf = openapi3.SchemaRefs{ref}
		object.WithProperty(name, nullable)
	}
}

type tableBody map[string]json.RawMessage

func (tableBody) properties() []property {
	return []property{{name: "name", required: true, like: []any{""}}, {name: "size", like: []any{"", 0}}}
}

func TestABodySuppliesItsOwnProperties(t *testing.T) {
	schema := newSchemas(t).input(reflect.TypeFor[tableBody]())
	for body, valid := range map[string]bool{
		`{"name":"n","size":1}`:      true,
		`{"name":"n","size":"1KiB"}`: true,
		`{"name":"n","size":true}`:   false,
		`{"name":"n","other":1}`:     false,
		`{"size":1}`:                 false,
	} {
		var value any
		if err := json.Unmarshal([]byte(body), &value); err != nil {
			t.Fatal(err)
		}
		if err := schema.VisitJSON(value); (err == nil) != valid {
			t.Errorf("%s: %v, want valid: %t", body, err, valid)
		}
	}
}
